package group

import (
	"strconv"

	"github.com/sluicehq/sluice/topologies/configs"
)

// streamsSettings are a streams group's own configs, or else the broker's. Times are in ms.
type streamsSettings struct {
	session, heartbeat               int64
	initialDelay, assignmentInterval int64
	taskOffsetInterval, recoveryLag  int64
	standbys                         int
	clientTags                       []string
}

func (s *State) streamsSettings(group string) streamsSettings {
	number := func(name string, fallback int64) int64 {
		text, _ := s.config.Own(s.world, group, name)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			return n
		}
		return fallback
	}
	interval := s.config.StreamsAssignmentInterval.Milliseconds()
	if image, ok := s.world.(imageWorld); ok { // the one default that can change at run time
		interval = image.Shared("group.streams.assignment.interval.ms", interval)
	}
	tags, set := s.world.GroupConfig(group, "streams.rack.aware.assignment.tags")
	if !set {
		tags = s.config.StreamsClientTags
	}
	settings := streamsSettings{
		session:            number("streams.session.timeout.ms", s.config.StreamsSessionTimeout.Milliseconds()),
		heartbeat:          number("streams.heartbeat.interval.ms", s.config.StreamsHeartbeatInterval.Milliseconds()),
		initialDelay:       number("streams.initial.rebalance.delay.ms", s.config.StreamsInitialDelay.Milliseconds()),
		assignmentInterval: number("streams.assignment.interval.ms", interval),
		taskOffsetInterval: number("streams.task.offset.interval.ms", s.config.StreamsTaskOffsetInterval.Milliseconds()),
		recoveryLag:        number("streams.acceptable.recovery.lag", int64(s.config.StreamsRecoveryLag)),
		standbys:           int(number("streams.num.standby.replicas", int64(s.config.StreamsStandbyReplicas))),
		clientTags:         configs.Members(tags),
	}
	if settings.heartbeat >= settings.session { // earlier releases stored these configs unchecked
		settings.heartbeat = max(settings.session/3, 1)
	}
	return settings
}
