-- Monitor new users: the people who registered and opened an auction in the same 10 seconds.
WITH registered AS (
    SELECT id, name, window_start, window_end
    FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR(dateTime), INTERVAL '10' SECOND))
    GROUP BY id, name, window_start, window_end),
sellers AS (
    SELECT seller, window_start, window_end
    FROM TABLE(TUMBLE(TABLE auction, DESCRIPTOR(dateTime), INTERVAL '10' SECOND))
    GROUP BY seller, window_start, window_end)
SELECT r.id, r.name, r.window_start
FROM registered r JOIN sellers s
    ON r.id = s.seller AND r.window_start = s.window_start AND r.window_end = s.window_end;
