// Package coordinated reads and writes the part of the inventory that coordinators keep: group
// offsets and transactional ids. It goes through Kafka's protocol, so the two clusters need not
// have as many partitions in their internal topics.
package coordinated
