package configs

import "math"

var brokerLogDirs = Table{
	{Name: "cordoned.log.dirs", Type: List, Empty: true,
		Doc: "The entries of log.dirs that get no new replicas, or * for all. Set it for one broker. A broker with all directories cordoned gets no new partitions."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node copies between its disks, also for sluice disk drain."},
}
