package kafkatag

// Isolated, in a Metadata request, asks whether the broker is cut off from its cluster.
// If it is, its response has the tag too. Neither has a value.
const Isolated = 0x5349
