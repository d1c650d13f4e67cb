-- Processing time windows: each bidder's bids per 10 seconds of wall time.
WITH received AS (SELECT *, PROCTIME() AS receivedAt FROM bid)
SELECT bidder, COUNT(*) AS bids, window_start, window_end
FROM TABLE(TUMBLE(TABLE received, DESCRIPTOR(receivedAt), INTERVAL '10' SECOND))
GROUP BY bidder, window_start, window_end;
