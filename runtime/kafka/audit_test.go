package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/audit"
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
	func() {
		defer close(disk.released)
		wantCode(t, "describe while the log stalls", describe(), nil)
	}()
	read[*kmsg.OffsetDeleteResponse](deleter, 0, req)
}
