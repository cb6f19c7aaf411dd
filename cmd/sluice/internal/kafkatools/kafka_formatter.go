package kafkatools

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

const (
	defaultFormatter = "org.apache.kafka.tools.consumer.DefaultMessageFormatter"
	defaultReader    = "org.apache.kafka.tools.LineMessageReader"
)

// formatters are the classes of kafka-console-consumer --formatter that there are
// here, with the names they had before Kafka 4.
var formatters = map[string]func(*properties) kafkaclient.PrintFunc{
	defaultFormatter:                                                       formatter,
	"kafka.tools.DefaultMessageFormatter":                                  formatter,
	"org.apache.kafka.tools.consumer.OffsetsMessageFormatter":              printing(commitAsJSON),
	"kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter": printing(commitAsText),
}

func printing(print kafkaclient.PrintFunc) func(*properties) kafkaclient.PrintFunc {
	return func(*properties) kafkaclient.PrintFunc { return print }
}

// formatterOf finds a class, and warns of the properties that it does not read.
func formatterOf(class string, p *properties) (kafkaclient.PrintFunc, error) {
	format, known := formatters[class]
	if !known {
		return nil, &cli.UsageError{Err: fmt.Errorf("--formatter %s: Java classes cannot be loaded; want %s", class, strings.Join(slices.Sorted(maps.Keys(formatters)), ", "))}
	}
	print := format(p)
	for _, problem := range p.unread() {
		warn(p.notes, "the formatter has %s, and ignores it", problem)
	}
	return print, nil
}

// onUnreadable decides what follows a record that print cannot format: the next one, or the end.
func onUnreadable(print kafkaclient.PrintFunc, skip bool, notes io.Writer) kafkaclient.PrintFunc {
	return func(w *bufio.Writer, r *kgo.Record) error {
		unreadable := print(w, r)
		if unreadable == nil {
			return nil
		}
		if err := w.Flush(); err != nil { // the fault is the output's, not the record's
			return err
		}
		if !skip {
			return fmt.Errorf("%w; --skip-message-on-error skips such records", unreadable)
		}
		warn(notes, "skipped a record: %v", unreadable)
		return nil
	}
}

// commitOf reads a record of __consumer_offsets. Others than those of committed
// offsets are not ok; a nil value says that the offset is gone.
func commitOf(r *kgo.Record) (key kmsg.OffsetCommitKey, value *kmsg.OffsetCommitValue, ok bool, err error) {
	if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) > 1 {
		return key, nil, false, nil
	}
	if err = key.ReadFrom(r.Key); err == nil && r.Value != nil {
		value = &kmsg.OffsetCommitValue{}
		err = value.ReadFrom(r.Value)
	}
	if err != nil {
		return key, nil, false, fmt.Errorf("read the commit at %s-%d %d: %w", r.Topic, r.Partition, r.Offset, err)
	}
	return key, value, true, nil
}

type commitJSON struct {
	Key struct {
		Type int16 `json:"type"`
		Data struct {
			Group     string `json:"group"`
			Topic     string `json:"topic"`
			Partition int32  `json:"partition"`
		} `json:"data"`
	} `json:"key"`
	Value *commitValueJSON `json:"value"`
}

type commitValueJSON struct {
	Version int16 `json:"version"`
	Data    struct {
		Offset          int64  `json:"offset"`
		LeaderEpoch     *int32 `json:"leaderEpoch,omitempty"`
		Metadata        string `json:"metadata"`
		CommitTimestamp int64  `json:"commitTimestamp"`
		ExpireTimestamp *int64 `json:"expireTimestamp,omitempty"`
		TopicID         string `json:"topicId,omitempty"`
	} `json:"data"`
}

// commitAsJSON prints a committed offset as Kafka 4 does, but each on its line:
// Kafka puts nothing between them.
func commitAsJSON(w *bufio.Writer, r *kgo.Record) error {
	key, value, ok, err := commitOf(r)
	if !ok {
		return err
	}
	j := commitJSON{}
	j.Key.Type = key.Version
	j.Key.Data.Group, j.Key.Data.Topic, j.Key.Data.Partition = key.Group, key.Topic, key.Partition
	if value != nil {
		j.Value = &commitValueJSON{Version: value.Version}
		d := &j.Value.Data
		d.Offset, d.Metadata, d.CommitTimestamp = value.Offset, value.Metadata, value.CommitTimestamp
		if value.Version >= 3 {
			d.LeaderEpoch = &value.LeaderEpoch
		}
		if value.Version == 1 {
			d.ExpireTimestamp = &value.ExpireTimestamp
		}
		if value.TopicID != [16]byte{} {
			d.TopicID = kafkaadmin.TopicID(kadm.TopicID(value.TopicID))
		}
	}
	return cli.WriteJSONLine(w, j)
}

// commitAsText prints a committed offset as Kafka did before version 4.
func commitAsText(w *bufio.Writer, r *kgo.Record) error {
	key, value, ok, err := commitOf(r)
	if !ok {
		return err
	}
	text := "NULL"
	if value != nil {
		epoch, expires := "Optional.empty", "None"
		if value.Version >= 3 && value.LeaderEpoch >= 0 {
			epoch = fmt.Sprintf("Optional[%d]", value.LeaderEpoch)
		}
		if value.Version == 1 && value.ExpireTimestamp >= 0 {
			expires = fmt.Sprintf("Some(%d)", value.ExpireTimestamp)
		}
		text = fmt.Sprintf("OffsetAndMetadata(offset=%d, leaderEpoch=%s, metadata=%s, commitTimestamp=%d, expireTimestamp=%s)",
			value.Offset, epoch, value.Metadata, value.CommitTimestamp, expires)
	}
	_, err = fmt.Fprintf(w, "[%s,%s,%d]::%s\n", terminal.Escape(key.Group), terminal.Escape(key.Topic), key.Partition, terminal.Escape(text))
	return err
}
