// Package kafka serves Kafka's wire protocol: listener, connections and one
// file per API. apis.go is the table of what is served in which versions, and
// what is not in it is not advertised.
//
// Server listens and dispatches. A request passes the authorizer (access.go), goes to
// the handler of its subject (handlers.go) and is charged to its quotas (throttler.go).
//
// A connection has a goroutine that reads requests and calls their handlers.
// Produce and Fetch go on to the connection's own actors (client_actors.go).
// A request begins when the answers before it are written, unless its API is
// pipelined (order.go). Answers may come from any goroutine; they go out in the
// order of the requests (writer.go). Nothing is allocated from a number that a
// client sent before the bytes it speaks of are there and paid for (frame.go,
// limits.go).
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package kafka
