-- Hot items: the auctions with the most bids in 10 seconds, every 2 seconds.
WITH counts AS (
    SELECT auction, window_start, window_end, COUNT(*) AS bids
    FROM TABLE(HOP(TABLE bid, DESCRIPTOR(dateTime), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
    GROUP BY auction, window_start, window_end),
busiest AS (
    SELECT window_start, window_end, MAX(bids) AS bids FROM counts GROUP BY window_start, window_end)
SELECT c.auction, c.bids
FROM counts c JOIN busiest b
    ON c.window_start = b.window_start AND c.window_end = b.window_end AND c.bids >= b.bids;
