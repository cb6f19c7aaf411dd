package brokermetrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/procfs"

	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

// jmxMetric has the name, type and labels that Strimzi's rules give one of Kafka's MBeans.
type jmxMetric struct {
	name    string
	kind    prometheus.ValueType
	source  source
	meaning string
}

const (
	counter = prometheus.CounterValue
	gauge   = prometheus.GaugeValue
)

// jmxMetrics is also the table in docs/reference/jmx-metrics.md. An MBean about something that
// sluice does not have gets no row.
var jmxMetrics = []jmxMetric{
	{"kafka_server_brokertopicmetrics_bytesin_total", counter, ofTopics(topicstats.BytesIn),
		"Bytes of batches committed with this node as leader, as stored."},
	{"kafka_server_brokertopicmetrics_messagesin_total", counter, ofTopics(topicstats.RecordsIn),
		"Records in the batches committed with this node as leader."},
	{"kafka_server_brokertopicmetrics_bytesout_total", counter, ofTopics(topicstats.BytesOut),
		"Bytes of batches in Fetch and ShareFetch responses."},
	{"kafka_server_brokertopicmetrics_bytesrejected_total", counter, ofTopics(topicstats.BytesRejected),
		"Bytes of produced batches that were refused."},
	{"kafka_server_brokertopicmetrics_totalproducerequests_total", counter, ofTopics(topicstats.Produces),
		"Partitions in Produce requests."},
	{"kafka_server_brokertopicmetrics_failedproducerequests_total", counter, ofTopics(topicstats.FailedProduces),
		"Produced batches that were refused. Unlike in Kafka, those that are too large or denied by ACLs count too."},
	{"kafka_server_brokertopicmetrics_totalfetchrequests_total", counter, ofTopics(topicstats.Fetches),
		"Partitions read for Fetch and ShareFetch requests. Replication sends none."},
	{"kafka_server_brokertopicmetrics_failedfetchrequests_total", counter, ofTopics(topicstats.FailedFetches),
		"Reads of a partition that were refused. Unlike in Kafka, those out of range or denied by ACLs count too."},

	{"kafka_network_requestmetrics_requests_total", counter, source{[]string{"request", "version"}, readRequests},
		"Requests received. A Fetch also counts as FetchConsumer."},
	{"kafka_network_requestmetrics_errors_total", counter, source{[]string{"request", "error"}, readErrors},
		"Error codes in responses, including NONE and those of each partition."},
	{"kafka_network_requestmetrics_totaltimems", gauge, source{[]string{"request", "quantile"}, readLatencyQuantiles},
		"Recent milliseconds from reading a request to writing its response, within 7 %; absent without recent requests."},
	{"kafka_network_requestmetrics_totaltimems_count", counter, source{[]string{"request"}, readLatencyCounts},
		"Requests completed."},
	{"kafka_server_socket_server_metrics_connection_count", gauge, source{[]string{"listener", "networkProcessor"}, readConnections},
		"Open client connections. networkProcessor is always 0."},
	{"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", gauge, source{read: readIdleRatio},
		"1 minus the recent CPU use of the process, as a share of GOMAXPROCS cores. Waiting for the disk counts as idle. Linux only."},
	{"kafka_network_socketserver_networkprocessoravgidle_percent", gauge, source{read: readIdleRatio},
		"Equal to the request handlers' idle ratio: the same threads serve sockets and requests."},
	{"kafka_server_kafkaserver_linux_disk_read_bytes", gauge, ofDisk(func(io *procfs.ProcIO) uint64 { return io.ReadBytes }),
		"Bytes that the process has read from storage, by /proc/self/io."},
	{"kafka_server_kafkaserver_linux_disk_write_bytes", gauge, ofDisk(func(io *procfs.ProcIO) uint64 { return io.WriteBytes }),
		"Bytes that the process has written to storage, by /proc/self/io."},

	{"kafka_server_replicamanager_partitioncount", gauge, ofBroker(func(r *Replicas) int64 { return r.Local }),
		"Replicas on this node."},
	{"kafka_server_replicamanager_leadercount", gauge, ofBroker(func(r *Replicas) int64 { return r.Leaders }),
		"Partitions that this node leads."},
	{"kafka_server_replicamanager_underreplicatedpartitions", gauge, ofBroker(func(r *Replicas) int64 { return r.UnderReplicated }),
		"Partitions with fewer replicas in sync than assigned."},
	{"kafka_server_replicamanager_underminisrpartitioncount", gauge, ofBroker(func(r *Replicas) int64 { return r.UnderMinISR }),
		"Partitions under their minimum ISR."},
	{"kafka_server_replicamanager_atminisrpartitioncount", gauge, ofBroker(func(r *Replicas) int64 { return r.AtMinISR }),
		"Partitions exactly at their minimum ISR."},
	{"kafka_server_replicamanager_reassigningpartitions", gauge, ofBroker(func(r *Replicas) int64 { return r.Reassigning }),
		"Partitions that are being reassigned."},

	{"kafka_cluster_partition_replicascount", gauge, ofPartitions(func(r *Replicas) int64 { return r.Assigned }),
		"Replicas assigned to the partition."},
	{"kafka_cluster_partition_insyncreplicascount", gauge, ofPartitions(func(r *Replicas) int64 { return r.InSync }),
		"Size of the partition's ISR."},
	{"kafka_cluster_partition_underreplicated", gauge, ofPartitions(func(r *Replicas) int64 { return r.UnderReplicated }),
		"1 if fewer replicas are in sync than assigned."},
	{"kafka_cluster_partition_underminisr", gauge, ofPartitions(func(r *Replicas) int64 { return r.UnderMinISR }),
		"1 if the partition is under its minimum ISR."},
	{"kafka_cluster_partition_atminisr", gauge, ofPartitions(func(r *Replicas) int64 { return r.AtMinISR }),
		"1 if the partition is exactly at its minimum ISR."},
	{"kafka_log_log_size", gauge, ofPartitions(func(r *Replicas) int64 { return r.SizeBytes }),
		"Bytes of the replica on this node's disk."},
	{"kafka_log_log_logstartoffset", gauge, ofPartitions(func(r *Replicas) int64 { return r.LogStart }),
		"Oldest retained offset of the replica."},
	{"kafka_log_log_logendoffset", gauge, ofPartitions(func(r *Replicas) int64 { return r.LogEnd }),
		"Offset after the replica's last record."},
	{"kafka_log_logmanager_offlinelogdirectorycount", gauge, countLogDirs(logDirOffline),
		"Data disks that have failed or are missing, plus 1 while the store refuses writes, as on a full main disk."},
	{"kafka_log_logmanager_logdirectoryoffline", gauge, ofLogDirs(logDirOffline),
		"1 for a directory that counts as offline."},
	{"kafka_log_logmanager_cordonedlogdirectorycount", gauge, countLogDirs(logDirCordoned),
		"Directories that are cordoned or draining."},
	{"kafka_log_logmanager_logdirectorycordoned", gauge, ofLogDirs(logDirCordoned),
		"1 for a directory that is cordoned or draining."},
	{"kafka_server_replicamanager_offlinereplicacount", gauge, ofNode(countOfflineReplicas),
		"Replicas that need an offline disk, and are not being refilled yet."},

	{"kafka_controller_kafkacontroller_activecontrollercount", gauge, ofNode(func(s *scrape) int64 { return oneIf(s.Controller == s.Node) }),
		"1 on the node that leads the metadata."},
	{"kafka_controller_kafkacontroller_offlinepartitionscount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.offline }),
		"Partitions without a reachable leader."},
	{"kafka_controller_kafkacontroller_preferredreplicaimbalancecount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.imbalanced }),
		"Partitions that their first replica does not lead."},
	{"kafka_controller_kafkacontroller_globaltopiccount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.topics }),
		"Topics in the cluster."},
	{"kafka_controller_kafkacontroller_globalpartitioncount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.partitions }),
		"Partitions in the cluster."},
	{"kafka_controller_kafkacontroller_activebrokercount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.activeBrokers }),
		"Brokers that are reachable."},
	{"kafka_controller_kafkacontroller_fencedbrokercount", gauge, ofNode(func(s *scrape) int64 { return s.cluster.fencedBrokers }),
		"Brokers that are unreachable, and have not been removed."},
	{"kafka_controller_controllerstats_uncleanleaderelections_total", counter, ofNode(func(s *scrape) int64 { return s.UncleanElections }),
		"Elections of a replica on this node that may have lacked committed records, as after accepting a loss."},
}
