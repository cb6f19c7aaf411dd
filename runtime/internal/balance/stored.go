package balance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The names of a job's objects, besides controller.BalanceThrottleName.
const (
	jobName   = "job"
	queueName = "queue"
)

// queueBytesMax keeps a plan within one change of the metadata. The rest is planned again later.
const queueBytesMax = 256 << 10

func storable(moves []move) []move {
	size := 0
	for i, m := range moves {
		size += len(encode(m))
		if size > queueBytesMax {
			return moves[:i]
		}
	}
	return moves
}

func encode(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // these types have no value that JSON cannot hold
	}
	return text
}

// loadJob returns the running or last job, or one in the state None.
func loadJob(image *controller.Image) (*job, error) {
	j := &job{BalanceProgress: admin.BalanceProgress{State: admin.BalanceNone}}
	for name, into := range map[string]any{jobName: j, queueName: &j.queue} {
		if object, ok := image.Object(controller.BalanceKind, name); ok {
			if err := json.Unmarshal(object.Value, into); err != nil {
				return nil, fmt.Errorf("read the %s of the balance: %w", name, err)
			}
		}
	}
	return j, nil
}

// saveJob writes what differs from image. It fails with controller.ErrObjectChanged if the job was
// written after image.
func saveJob(ctx context.Context, metadata controller.Ref, image *controller.Image, j *job) error {
	was, _ := image.Object(controller.BalanceKind, jobName)
	changes := []controller.ObjectChange{
		{Kind: controller.BalanceKind, Name: jobName, Value: encode(j), IfVersion: cmp.Or(was.Version, controller.ObjectAbsent)},
	}
	for name, value := range map[string]json.RawMessage{queueName: j.encodeQueue(), controller.BalanceThrottleName: j.encodeThrottle()} {
		if stored, _ := image.Object(controller.BalanceKind, name); !bytes.Equal(stored.Value, value) {
			changes = append(changes, controller.ObjectChange{Kind: controller.BalanceKind, Name: name, Value: value})
		}
	}
	if len(changes) == 1 && bytes.Equal(was.Value, changes[0].Value) {
		return nil
	}
	return metadata.AlterObjects(ctx, changes...)
}

func (j *job) encodeQueue() json.RawMessage {
	if len(j.queue) == 0 {
		return nil
	}
	return encode(j.queue)
}

func (j *job) encodeThrottle() json.RawMessage {
	if j.Options.ThrottleBytesPerSecond == nil || len(j.Active) == 0 {
		return nil
	}
	throttle := controller.BalanceThrottle{BytesPerSecond: *j.Options.ThrottleBytesPerSecond, Partitions: map[controller.TopicID][]int32{}}
	for _, m := range j.Active {
		throttle.Partitions[m.TopicID] = append(throttle.Partitions[m.TopicID], m.Partition)
	}
	return encode(throttle)
}
