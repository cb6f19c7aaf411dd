// Package kafkaclient closes the gaps between franz-go and Flume's Java client for the
// Kafka source, sink and channel.
//
// A Consumer is a group member that keeps its place over outages, rebalances, truncated
// partitions and recreated topics. A Monitor tells whether a cluster can be used at all,
// which franz-go, retrying in silence, does not.
package kafkaclient
