package configs

import (
	"math"
	"regexp"
	"strings"
)

// shareBack is a length of time as ISO 8601 writes it.
var shareBack = regexp.MustCompile(`^by_duration:P(\d+D)?(T(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?$`)

// shareStart says whether a value says where a share group begins.
func shareStart(value string) bool {
	if value == "earliest" || value == "latest" {
		return true
	}
	return shareBack.MatchString(value) && value[len(value)-1] != 'P' && value[len(value)-1] != 'T'
}

var topicNameOrEmpty = regexp.MustCompile(`^[a-zA-Z0-9._-]{0,249}$`)

func deadLetterTopic(value string) bool {
	return topicNameOrEmpty.MatchString(value) && !strings.HasPrefix(value, "__")
}

// Group is the table of the configs of consumer, share and streams groups.
var Group = join(groupHonoured, groupStreams, groupNoEffect)

var groupHonoured = Table{
	{Name: "consumer.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: math.MaxInt32,
		Doc: "The heartbeat interval of a consumer group's members.", Synonyms: from("group.consumer.heartbeat.interval.ms")},
	{Name: "consumer.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: math.MaxInt32,
		Doc: "The session timeout of a consumer group's members.", Synonyms: from("group.consumer.session.timeout.ms")},
	{Name: "errors.deadletterqueue.copy.record.enable", Type: Boolean, Default: "false",
		Doc: "Whether a share group's dead letter has the record's key and value, or only headers that say where it is."},
	{Name: "errors.deadletterqueue.topic.name", Type: String, Form: &Form{deadLetterTopic, "a topic name that does not begin with __"},
		Doc: "The topic that gets a dead letter for each record that a share group gives up. Empty: none."},
	{Name: "share.auto.offset.reset", Type: String, Default: "latest", Form: &Form{shareStart, "earliest, latest or by_duration:PnDTnHnMn.nS"},
		Doc: "Where a share group begins: earliest, latest or by_duration: and an ISO duration."},
	{Name: "share.delivery.count.limit", Type: Int, Default: "5", Min: 2, Max: 25,
		Doc: "The maximum number of delivery attempts for a record.", Synonyms: from("group.share.delivery.count.limit")},
	{Name: "share.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: math.MaxInt32,
		Doc: "The heartbeat interval of a share group's members.", Synonyms: from("group.share.heartbeat.interval.ms")},
	{Name: "share.isolation.level", Type: String, Default: "read_uncommitted", Values: []string{"read_committed", "read_uncommitted"},
		Doc: "Whether a share group sees records of open and aborted transactions."},
	{Name: "share.partition.max.record.locks", Type: Int, Default: "2000", Min: 100, Max: 10000,
		Doc: "How many records of a partition may be locked by members.", Synonyms: from("group.share.partition.max.record.locks")},
	{Name: "share.record.lock.duration.ms", Type: Int, Default: "30000", Min: 1000, Max: 3600000,
		Doc: "How long a member holds the lock on a record.", Synonyms: from("group.share.record.lock.duration.ms")},
	{Name: "share.renew.acknowledge.enable", Type: Boolean, Default: "true",
		Doc: "Whether the members of a share group may renew their locks."},
	{Name: "share.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: math.MaxInt32,
		Doc: "The session timeout of a share group's members.", Synonyms: from("group.share.session.timeout.ms")},
}

var groupNoEffect = join(
	noEffect(noAssignmentInterval, Table{
		{Name: "consumer.assignment.interval.ms", Type: Int, Default: "1000", Max: math.MaxInt32, Synonyms: from("group.consumer.assignment.interval.ms")},
		{Name: "consumer.assignor.offload.enable", Type: Boolean, Default: "true", Synonyms: from("group.consumer.assignor.offload.enable")},
		{Name: "share.assignment.interval.ms", Type: Int, Default: "1000", Max: math.MaxInt32, Synonyms: from("group.share.assignment.interval.ms")},
		{Name: "share.assignor.offload.enable", Type: Boolean, Default: "true", Synonyms: from("group.share.assignor.offload.enable")},
	}),
)
