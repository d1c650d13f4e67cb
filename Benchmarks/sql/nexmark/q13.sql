-- Bounded side input join: each bid with a label that is looked up in PostgreSQL.
CREATE TABLE labels (id BIGINT, label STRING) WITH (
    'connector' = 'jdbc', 'url' = 'jdbc:postgresql://127.0.0.1:5432/postgres', 'table-name' = 'labels',
    'username' = 'millrace');

SELECT b.auction, b.bidder, b.price, b.dateTime, l.label
FROM (SELECT *, PROCTIME() AS receivedAt FROM bid) b
JOIN labels FOR SYSTEM_TIME AS OF b.receivedAt AS l ON b.auction % 10000 = l.id;
