// Package link mirrors topics of another Kafka or sluice cluster at their own offsets.
//
// On every node the actor link-fetcher copies the partitions that the node leads. On the
// controller's node link-sync copies everything else, and operations such as a promotion take
// turns with it. docs/internals/links.md has the design.
//
// This package is the Service: the wiring of both actors (service.go), the operations (operations.go),
// the status, the answers to other nodes (peer.go), and the import of Kafka's files.
// Each job is a package below it, and imports no other job than those named:
//
//	fetcher   copies records
//	syncer    copies all else, and verifies
//	copyback  copies promoted topics to the source
//	cutover   promotes and rolls back                syncer, copyback
//	plan      previews a link and its cut-over       syncer, copyback, cutover
//	standby   fails over, rehearses and reverses     syncer, cutover
//
// They stand on these, each of which imports only those before it:
//
//	linkmeta, linkmem  the stored objects; the memory budget
//	finding, settings  problems, notes and errors; the comparison of configs
//	cluster            the Kafka client of either side
//	mirror             links and their topics in an image of the metadata
//	session            this node and its peers; one goroutine's work on a link
//
// Package moved decides which ACLs and other items follow a promoted topic.
//
// A function that takes a syncer.Turn needs the link's turn.
package link
