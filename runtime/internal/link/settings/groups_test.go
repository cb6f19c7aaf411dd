package settings

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafka40 has group configs, and cannot list them.
type kafka40 struct {
	errorCode int16
	describes int
}

func (k *kafka40) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.ConsumerGroupHeartbeat.Int16(), MaxVersion: 1}}}, nil
	case *kmsg.ListGroupsRequest:
		return &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: "listed"}, {Group: "unwanted"}}}, nil
	case *kmsg.DescribeConfigsRequest:
		k.describes++
		resp := new(kmsg.DescribeConfigsResponse)
		for _, asked := range req.Resources {
			resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{ResourceName: asked.ResourceName, ErrorCode: k.errorCode})
		}
		return resp, nil
	}
	return nil, kerr.UnsupportedVersion
}

func TestDeniedGroupsAreAskedForOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reader GroupReader
		source := &kafka40{errorCode: kerr.GroupAuthorizationFailed.Code}
		expect := func(read, unread, describes int) {
			t.Helper()
			got, err := reader.Read(t.Context(), source, func(name string) bool { return name != "unwanted" }, []string{"copied"})
			if err != nil || !got.Unlisted || len(got.Configs) != read || len(got.Unread) != unread || source.describes != describes {
				t.Fatalf("got %+v (%v) after %d requests, want %d read and %d unread after %d", got, err, source.describes, read, unread, describes)
			}
		}
		expect(0, 2, 1)
		source.errorCode = 0
		expect(0, 2, 1)
		time.Sleep(retryRefusedAfter)
		expect(2, 0, 2)
	})
}

func TestARefusedGroupConfigLeavesTheOthers(t *testing.T) {
	want := map[string]string{"share.isolation.level": "read_committed"}
	all := map[string]string{
		"share.renew.acknowledge.enable": "never", "share.of.a.later.kafka": "1", "streams.num.standby.replicas": "3",
		"consumer.session.timeout.ms": "90000", "consumer.heartbeat.interval.ms": "50000",
	}
	maps.Copy(all, want)
	usable, refused := UsableForGroup(all, map[string]string{"group.consumer.max.session.timeout.ms": "60000"})
	if !maps.Equal(usable, want) || len(refused) != 5 {
		t.Errorf("usable %v, refused %v", usable, refused)
	}
}
