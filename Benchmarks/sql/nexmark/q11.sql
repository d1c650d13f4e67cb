-- User sessions: the number of bids in each bidder's sessions.
SELECT bidder, COUNT(*) AS bids,
    SESSION_START(dateTime, INTERVAL '10' SECOND) AS opened, SESSION_END(dateTime, INTERVAL '10' SECOND) AS closed
FROM bid
GROUP BY bidder, SESSION(dateTime, INTERVAL '10' SECOND);
