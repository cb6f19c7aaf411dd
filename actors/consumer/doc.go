// Package consumer reads partitions for clients. Each connection that fetches has
// one actor, which owns the connection's fetch sessions and long polls. A fetch
// that finds nothing holds no goroutine: partitions wake it. The records are read
// by whoever writes the response, so they never pass through a mailbox.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package consumer
