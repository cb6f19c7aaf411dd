package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies/configs"
)

func TestEachGroupConfigFollowsTheBrokerConfigOfItsName(t *testing.T) {
	w := startWhole(t)
	wantCode(t, "set for all brokers",
		incremental(w, kmsg.ConfigResourceTypeBroker, "", "group.consumer.assignment.interval.ms", kmsg.IncrementalAlterConfigOpSet, new("2000")), nil)
	all, _ := describe(w, 4, kmsg.ConfigResourceTypeGroupConfig, "g")
	if c := all["consumer.assignment.interval.ms"]; *c.Value != "2000" || c.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
		t.Errorf("got %s from %v, want the brokers' 2000", *c.Value, c.Source)
	}
	for _, c := range configs.Group {
		described, shown := all[c.Name]
		if !shown {
			t.Errorf("%s is not described", c.Name)
		}
		if broker, has := configs.Broker.Find("group." + c.Name); has && broker.Default != "" &&
			(len(described.ConfigSynonyms) == 0 || described.ConfigSynonyms[0].Name != broker.Name) {
			t.Errorf("%s has the synonyms %+v, want %s first", c.Name, described.ConfigSynonyms, broker.Name)
		}
	}
}

func TestDeletingAConfigThatIsNotSetSucceeds(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	for kind, resource := range map[kmsg.ConfigResourceType]string{
		kmsg.ConfigResourceTypeTopic: "orders", kmsg.ConfigResourceTypeBroker: "1", kmsg.ConfigResourceTypeGroupConfig: "g",
	} {
		for _, name := range []string{"no.such.config", "node.id", "retention.ms"} {
			wantCode(t, "delete "+name+" of "+resource, incremental(w, kind, resource, name, kmsg.IncrementalAlterConfigOpDelete, nil), nil)
		}
		wantCode(t, "set null", incremental(w, kind, resource, "no.such.config", kmsg.IncrementalAlterConfigOpSet, nil), kerr.InvalidRequest)
	}
	wantCode(t, "an unknown topic",
		incremental(w, kmsg.ConfigResourceTypeTopic, "none", "no.such.config", kmsg.IncrementalAlterConfigOpDelete, nil), kerr.UnknownTopicOrPartition)
}

func TestLoggersAndTelemetryAreRefusedByName(t *testing.T) {
	w := startWhole(t)
	for kind, want := range map[kmsg.ConfigResourceType]string{
		kmsg.ConfigResourceTypeBrokerLogger: "--log-level", kmsg.ConfigResourceTypeClientMetrics: "client telemetry",
	} {
		described := ask[*kmsg.DescribeConfigsResponse](w, 4, &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: "1"}},
		}).Resources[0]
		altered := ask[*kmsg.IncrementalAlterConfigsResponse](w, 1, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: "1"}},
		}).Resources[0]
		for _, message := range []*string{described.ErrorMessage, altered.ErrorMessage} {
			if message == nil || !strings.Contains(*message, want) {
				t.Errorf("%v: got %+v and %+v, want a refusal that says %q", kind, described, altered, want)
			}
		}
	}
}

func TestAShareGroupCanForbidRenewingLocks(t *testing.T) {
	w, id := startShareGroup(t, 1)
	c := w.client()
	_, epoch := untilShared(c, id, "m")
	renew := func() int16 {
		req := kmsg.NewPtrShareAcknowledgeRequest()
		req.GroupID, req.MemberID, req.ShareSessionEpoch, req.IsRenewAck = new("g"), new("m"), epoch, true
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{4}}},
		}}}}
		epoch++
		return on[*kmsg.ShareAcknowledgeResponse](c, 2, req).Topics[0].Partitions[0].ErrorCode
	}
	wantCode(t, "by default", renew(), nil)
	w.configureGroup("g", "share.renew.acknowledge.enable", "false")
	wantCode(t, "switched off", renew(), kerr.InvalidRecordState)
}

// kafka-reassign-partitions and Cruise Control take a described rate for a throttle that is set.
func TestThrottleRatesAreDescribedOnlyWhereTheyAreSet(t *testing.T) {
	w := startWhole(t)
	for _, name := range []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"} {
		if all, _ := describe(w, 4, kmsg.ConfigResourceTypeBroker, "1", name); len(all) != 0 {
			t.Errorf("%s is described before it is set", name)
		}
		wantCode(t, name, incremental(w, kmsg.ConfigResourceTypeBroker, "1", name, kmsg.IncrementalAlterConfigOpSet, new("1000")), nil)
		if all, _ := describe(w, 4, kmsg.ConfigResourceTypeBroker, "1", name); len(all) != 1 {
			t.Errorf("%s is not described after it was set", name)
		}
	}
}

func TestATopicThatIsCreatedAutomaticallyHasItsBrokersPartitionCount(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.AutoCreateTopics, o.AutoCreatePartitions = true, 7 })
	partitions := func(name string) int {
		ask[*kmsg.MetadataResponse](w, 12, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
		topic, created := w.o.Broker.Catalog.Controller().Image().Topic(name)
		if !created {
			t.Fatalf("%s was not created", name)
		}
		return len(topic.Partitions)
	}
	if got := partitions("first"); got != 7 {
		t.Errorf("got %d partitions, want the broker's 7", got)
	}
	wantCode(t, "set", incremental(w, kmsg.ConfigResourceTypeBroker, "", "num.partitions", kmsg.IncrementalAlterConfigOpSet, new("2")), nil)
	if got := partitions("second"); got != 2 {
		t.Errorf("got %d partitions, want the cluster's 2", got)
	}
}
