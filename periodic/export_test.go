package periodic

var Latest = latest
