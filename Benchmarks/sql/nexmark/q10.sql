-- Log to file system: every bid, in one directory per minute.
CREATE TABLE bid_log (
    auction BIGINT, bidder BIGINT, price BIGINT, dateTime TIMESTAMP(3), extra STRING, day STRING, minute STRING
) PARTITIONED BY (day, minute) WITH ('connector' = 'filesystem', 'path' = '/tmp/nexmark/bids', 'format' = 'csv');

INSERT INTO bid_log
SELECT auction, bidder, price, dateTime, extra, DATE_FORMAT(dateTime, 'yyyy-MM-dd'), DATE_FORMAT(dateTime, 'HHmm')
FROM bid;
