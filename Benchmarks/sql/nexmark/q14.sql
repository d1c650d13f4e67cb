-- Calculation: a filter and a projection with a Python function.
CREATE FUNCTION count_char AS 'nexmark_functions.count_char' LANGUAGE PYTHON;

SELECT auction, bidder, price * 0.908 AS euros,
    CASE WHEN HOUR(dateTime) BETWEEN 8 AND 18 THEN 'day'
         WHEN HOUR(dateTime) NOT BETWEEN 7 AND 19 THEN 'night'
         ELSE 'twilight' END AS period,
    dateTime, extra, count_char(extra, 'c') AS letters
FROM bid
WHERE price * 0.908 > 1000000 AND price * 0.908 < 50000000;
