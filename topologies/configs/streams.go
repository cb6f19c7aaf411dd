package configs

import "math"

const (
	oneTaskAssignor = "tasks are always assigned by the sticky assignor, in the coordinator itself"
	noWarmupTasks   = "as in Kafka 4.4, no warm-up tasks are assigned"
)

// brokerStreams are the broker configs of streams groups.
var brokerStreams = join(
	Table{
		{Name: "group.streams.acceptable.recovery.lag", Type: Long, Default: "10000", Max: math.MaxInt64, ReadOnly: true, AtStart: true, Hidden: true,
			Doc: "The default of the group config streams.acceptable.recovery.lag."},
		{Name: "group.streams.assignment.interval.ms", Type: Int, Default: "1000", Max: math.MaxInt32,
			Doc: "The default of the group config streams.assignment.interval.ms."},
		{Name: "group.streams.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The default of the group config streams.heartbeat.interval.ms."},
		{Name: "group.streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The default of the group config streams.initial.rebalance.delay.ms."},
		{Name: "group.streams.max.assignment.interval.ms", Type: Int, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The highest streams.assignment.interval.ms that a group may be given."},
		{Name: "group.streams.max.heartbeat.interval.ms", Type: Int, Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The highest streams.heartbeat.interval.ms that a group may be given."},
		{Name: "group.streams.max.session.timeout.ms", Type: Int, Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The highest streams.session.timeout.ms that a group may be given."},
		{Name: "group.streams.max.size", Type: Int, Default: "2147483647", Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "Maximum members of a streams group."},
		{Name: "group.streams.max.standby.replicas", Type: Int, Default: "2", Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The highest streams.num.standby.replicas that a group may be given."},
		{Name: "group.streams.min.assignment.interval.ms", Type: Int, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The lowest streams.assignment.interval.ms that a group may be given."},
		{Name: "group.streams.min.heartbeat.interval.ms", Type: Int, Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The lowest streams.heartbeat.interval.ms that a group may be given."},
		{Name: "group.streams.min.session.timeout.ms", Type: Int, Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The lowest streams.session.timeout.ms that a group may be given."},
		{Name: "group.streams.min.task.offset.interval.ms", Type: Int, Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true, Hidden: true,
			Doc: "The lowest streams.task.offset.interval.ms that a group may be given."},
		{Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The default of the group config streams.num.standby.replicas."},
		{Name: "group.streams.rack.aware.assignment.tags", Type: List, Empty: true, ReadOnly: true, AtStart: true,
			Doc: "The default of the group config streams.rack.aware.assignment.tags."},
		{Name: "group.streams.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true,
			Doc: "The default of the group config streams.session.timeout.ms."},
		{Name: "group.streams.task.offset.interval.ms", Type: Int, Default: "60000", Min: 1, Max: math.MaxInt32, ReadOnly: true, AtStart: true, Hidden: true,
			Doc: "The default of the group config streams.task.offset.interval.ms."},
	},
	noEffect(oneTaskAssignor, Table{
		{Name: "group.streams.assignor.offload.enable", Type: Boolean, Default: "true", Hidden: true},
		{Name: "group.streams.assignors", Type: List, Default: "sticky", Empty: true, ReadOnly: true, AtStart: true},
	}),
	noEffect(noWarmupTasks, Table{
		{Name: "group.streams.max.warmup.replicas", Type: Int, Default: "20", Max: math.MaxInt32, ReadOnly: true, AtStart: true, Hidden: true},
		{Name: "group.streams.num.warmup.replicas", Type: Int, Default: "2", Max: math.MaxInt32, ReadOnly: true, AtStart: true, Hidden: true},
	}),
)

// groupStreams are the configs of one streams group.
var groupStreams = join(
	Table{
		{Name: "streams.acceptable.recovery.lag", Type: Long, Default: "10000", Max: math.MaxInt64,
			Doc: "The lag at which a task's state counts as caught up; it is only passed on to the members of a streams group.", Synonyms: from("group.streams.acceptable.recovery.lag")},
		{Name: "streams.assignment.interval.ms", Type: Int, Default: "1000", Max: math.MaxInt32,
			Doc: "The least time between two assignments of a streams group.", Synonyms: from("group.streams.assignment.interval.ms")},
		{Name: "streams.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: math.MaxInt32,
			Doc: "The heartbeat interval of a streams group's members.", Synonyms: from("group.streams.heartbeat.interval.ms")},
		{Name: "streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Max: math.MaxInt32,
			Doc: "How long an empty streams group waits for more members before its first assignment.", Synonyms: from("group.streams.initial.rebalance.delay.ms")},
		{Name: "streams.num.standby.replicas", Type: Int, Default: "0", Max: math.MaxInt32,
			Doc: "The standby tasks for each stateful task of a streams group.", Synonyms: from("group.streams.num.standby.replicas")},
		{Name: "streams.rack.aware.assignment.tags", Type: List, Empty: true,
			Doc: "Client tags that the members of a streams group are warned to set; as in Kafka 4.4, they do not steer the assignment.", Synonyms: from("group.streams.rack.aware.assignment.tags")},
		{Name: "streams.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: math.MaxInt32,
			Doc: "The session timeout of a streams group's members.", Synonyms: from("group.streams.session.timeout.ms")},
		{Name: "streams.task.offset.interval.ms", Type: Int, Default: "60000", Min: 1, Max: math.MaxInt32,
			Doc: "How often the members of a streams group report the offsets of their local state.", Synonyms: from("group.streams.task.offset.interval.ms")},
	},
	noEffect(oneTaskAssignor, Table{
		{Name: "streams.assignor.name", Type: String, Synonyms: from("group.streams.assignors")},
		{Name: "streams.assignor.offload.enable", Type: Boolean, Default: "true", Synonyms: from("group.streams.assignor.offload.enable")},
	}),
	noEffect(noWarmupTasks, Table{
		{Name: "streams.num.warmup.replicas", Type: Int, Default: "2", Max: math.MaxInt32, Synonyms: from("group.streams.num.warmup.replicas")},
	}),
)
