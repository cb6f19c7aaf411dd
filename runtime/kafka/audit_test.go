package kafka

import (
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// stalledDisk reports each write, and holds it until released is closed.
type stalledDisk struct{ writing, released chan struct{} }

func (d stalledDisk) Write(line []byte) (int, error) {
	d.writing <- struct{}{}
	<-d.released
	return len(line), nil
}

func TestACoordinatorDoesNotWaitForTheAuditLog(t *testing.T) {
	disk := stalledDisk{make(chan struct{}, 1), make(chan struct{})}
	w := startWhole(t, func(o *Options) { o.Audit = audit.New(disk) })
	describe := func() int16 {
		return ask[*kmsg.DescribeGroupsResponse](w, 0, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0].ErrorCode
	}
	ask[*kmsg.FindCoordinatorResponse](w, 0, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	wantCode(t, "describe before", describe(), nil)

	deleter, req := w.client(), &kmsg.OffsetDeleteRequest{Group: "g"}
	deleter.write(0, req)
	<-disk.writing
	disk.released <- struct{}{} // the intent; the coordinator answers after it
	<-disk.writing
	func() {
		defer close(disk.released)
		wantCode(t, "describe while the log stalls", describe(), nil)
	}()
	read[*kmsg.OffsetDeleteResponse](deleter, 0, req)
}

func TestAChangeIsMadeOnlyOnceItsIntentIsWritten(t *testing.T) {
	disk := stalledDisk{make(chan struct{}, 2), make(chan struct{})}
	var lines strings.Builder
	w := startWhole(t, func(o *Options) { o.Audit = audit.New(io.MultiWriter(disk, &lines)) })
	exists := func() bool {
		resp := ask[*kmsg.MetadataResponse](w, 4, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
		return resp.Topics[0].ErrorCode == 0
	}
	creator := w.client()
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1}}}
	creator.write(0, req)
	<-disk.writing
	early := exists()
	close(disk.released)
	read[*kmsg.CreateTopicsResponse](creator, 0, req)
	if early || !exists() {
		t.Errorf("the topic exists: %t before its intent is written, %t afterwards", early, exists())
	}
	intent, change, _ := strings.Cut(lines.String(), "\n")
	if !strings.Contains(intent, `"type":"intent"`) || !strings.Contains(intent, "Topic:orders") || !strings.Contains(change, `"type":"change"`) {
		t.Errorf("want an intent for the topic and then its change, got:\n%s", &lines)
	}
}
