-- Winning bids: each auction with its highest bid. The earliest bid wins a tie.
WITH ranked AS (
    SELECT a.*, b.bidder, b.price, b.dateTime AS bidTime, b.extra AS bidExtra,
        ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.dateTime) AS place
    FROM auction a, bid b
    WHERE b.auction = a.id AND b.dateTime BETWEEN a.dateTime AND a.expires)
SELECT id, itemName, description, initialBid, reserve, dateTime, expires, seller, category, extra,
    bidder, price, bidTime, bidExtra
FROM ranked WHERE place = 1;
