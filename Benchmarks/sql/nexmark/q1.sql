-- Currency conversion: each bid's price in euros.
SELECT auction, bidder, price * 0.908 AS euros, dateTime, extra FROM bid;
