-- Expand bid with auction: the bids in category 10 with their auctions.
SELECT b.*, a.itemName, a.description, a.initialBid, a.reserve, a.dateTime AS opened, a.expires, a.seller,
    a.category, a.extra AS auctionExtra
FROM bid b JOIN auction a ON a.id = b.auction
WHERE a.category = 10;
