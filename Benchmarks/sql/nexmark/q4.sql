-- Average price for a category: the average winning bid.
WITH winning AS (
    SELECT a.category, MAX(b.price) AS price
    FROM auction a, bid b
    WHERE b.auction = a.id AND b.dateTime BETWEEN a.dateTime AND a.expires
    GROUP BY a.id, a.category)
SELECT category, AVG(price) AS average FROM winning GROUP BY category;
