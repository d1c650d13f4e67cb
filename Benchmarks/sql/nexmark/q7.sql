-- Highest bid: the bids with the highest price of each 10 seconds.
WITH highest AS (
    SELECT window_end, MAX(price) AS price
    FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR(dateTime), INTERVAL '10' SECOND))
    GROUP BY window_start, window_end)
SELECT b.auction, b.price, b.bidder, b.dateTime, b.extra
FROM bid b JOIN highest h ON b.price = h.price
WHERE b.dateTime BETWEEN h.window_end - INTERVAL '10' SECOND AND h.window_end;
