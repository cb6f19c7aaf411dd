//go:build long

package kafkatools

import (
	"bufio"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// Each version of the value has other fields, and Kafka prints those it has.
func TestCommittedOffsetsArePrintedAsKafkaDoes(t *testing.T) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "orders", Partition: 2}
	value := func(version int16) []byte {
		v := kmsg.OffsetCommitValue{Version: version, Offset: 7, LeaderEpoch: 3, Metadata: "m", CommitTimestamp: 1000, ExpireTimestamp: 2000}
		if version == 4 {
			v.TopicID = [16]byte{0xfb, 0xff}
		}
		return v.AppendTo(nil)
	}
	const begin, old = `{"key":{"type":1,"data":{"group":"g","topic":"orders","partition":2}},"value":`, "[g,orders,2]::"
	group := kmsg.GroupMetadataKey{Version: 2, Group: "g"}
	for _, c := range []struct {
		what       string
		key, value []byte
		json, text string
	}{
		{"version 1", key.AppendTo(nil), value(1), begin + `{"version":1,"data":{"offset":7,"metadata":"m","commitTimestamp":1000,"expireTimestamp":2000}}}`,
			old + "OffsetAndMetadata(offset=7, leaderEpoch=Optional.empty, metadata=m, commitTimestamp=1000, expireTimestamp=Some(2000))"},
		{"version 3", key.AppendTo(nil), value(3), begin + `{"version":3,"data":{"offset":7,"leaderEpoch":3,"metadata":"m","commitTimestamp":1000}}}`,
			old + "OffsetAndMetadata(offset=7, leaderEpoch=Optional[3], metadata=m, commitTimestamp=1000, expireTimestamp=None)"},
		{"version 4", key.AppendTo(nil), value(4), begin + `{"version":4,"data":{"offset":7,"leaderEpoch":3,"metadata":"m","commitTimestamp":1000,"topicId":"-_8AAAAAAAAAAAAAAAAAAA"}}}`,
			old + "OffsetAndMetadata(offset=7, leaderEpoch=Optional[3], metadata=m, commitTimestamp=1000, expireTimestamp=None)"},
		{"an offset that is gone", key.AppendTo(nil), nil, begin + "null}", old + "NULL"},
		{"a group", group.AppendTo(nil), []byte{0, 3}, "", ""},
		{"no key", nil, []byte("x"), "", ""},
	} {
		r := &kgo.Record{Key: c.key, Value: c.value}
		for want, print := range map[string]kafkaclient.PrintFunc{c.json: commitAsJSON, c.text: commitAsText} {
			var got strings.Builder
			w := bufio.NewWriter(&got)
			if err := print(w, r); err != nil {
				t.Errorf("%s: %v", c.what, err)
			}
			w.Flush()
			if got := strings.TrimSuffix(got.String(), "\n"); got != want {
				t.Errorf("%s:\n%s, want\n%s", c.what, got, want)
			}
		}
	}
	if err := commitAsJSON(bufio.NewWriter(&strings.Builder{}), &kgo.Record{Topic: "t", Offset: 5, Key: key.AppendTo(nil), Value: []byte{0}}); err == nil {
		t.Error("half a value is printed")
	}
}
