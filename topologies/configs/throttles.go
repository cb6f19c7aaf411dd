package configs

import (
	"math"
	"regexp"
	"slices"
)

var topicThrottles = Table{
	{Name: "follower.replication.throttled.replicas", Type: List, Empty: true, Form: throttledReplicas,
		Doc: "The replicas that receive under follower.replication.throttled.rate while they are not in sync: PARTITION:BROKER,... or *."},
	{Name: "leader.replication.throttled.replicas", Type: List, Empty: true, Form: throttledReplicas,
		Doc: "The replicas that, as leaders, send under leader.replication.throttled.rate to those not in sync: PARTITION:BROKER,... or *."},
}

var brokerThrottles = Table{
	{Name: "follower.replication.throttled.rate", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node receives for the replicas in follower.replication.throttled.replicas."},
	{Name: "leader.replication.throttled.rate", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node sends from the replicas in leader.replication.throttled.replicas."},
	{Name: "reassignment.throttled.rate", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64, Shared: true,
		Doc: "Bytes a second that each node sends to, and receives for, the replicas that reassignments add. sluice cluster throttle sets it. Kafka has no such config."},
}

var replicaPair = regexp.MustCompile(`^[0-9]+:[0-9]+$`)

var throttledReplicas = &Form{
	Fits: func(value string) bool {
		members := Members(value)
		return slices.Equal(members, []string{"*"}) || !slices.ContainsFunc(members, func(m string) bool { return !replicaPair.MatchString(m) })
	},
	Want: "* or a list of PARTITION:BROKER such as 0:1,0:2",
}
