-- Find last bid: each bidder's last bid on each auction.
SELECT auction, bidder, price, channel, url, dateTime, extra
FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction, bidder ORDER BY dateTime DESC) AS place FROM bid)
WHERE place = 1;
