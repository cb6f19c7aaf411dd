package kafkatools

import (
	"bufio"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// column appends one part of a record to its line.
type column func(line []byte, r *kgo.Record) ([]byte, error)

// formatter is Kafka's DefaultMessageFormatter. It prints nothing of a record that it cannot deserialize.
func formatter(p *properties) kafkaclient.PrintFunc {
	columns := columnsOf(p)
	separator, end := p.separator("key.separator", "\t"), p.separator("line.separator", "\n")
	var line []byte
	return func(w *bufio.Writer, r *kgo.Record) (err error) {
		line = line[:0]
		for i, appendColumn := range columns {
			if line, err = appendColumn(line, r); err != nil {
				return fmt.Errorf("read offset %d of %s-%d: %w", r.Offset, r.Topic, r.Partition, err)
			}
			if i < len(columns)-1 {
				line = append(line, separator...)
			} else {
				line = append(line, end...)
			}
		}
		_, err = w.Write(line)
		return err
	}
}

func columnsOf(p *properties) (columns []column) {
	key, value, header := nullOr(p, "key.deserializer"), nullOr(p, "value.deserializer"), nullOr(p, "headers.deserializer")
	for _, c := range []struct {
		property string
		column   column
	}{
		{"print.timestamp", appendTimestamp},
		{"print.partition", labelled("Partition", func(r *kgo.Record) int64 { return int64(r.Partition) })},
		{"print.offset", labelled("Offset", func(r *kgo.Record) int64 { return r.Offset })},
		{"print.delivery", labelled("Delivery", func(*kgo.Record) int64 { return -1 })}, // only share groups count deliveries
		{"print.epoch", labelled("Epoch", func(r *kgo.Record) int64 { return int64(r.LeaderEpoch) })},
		{"print.headers", headersColumn(header, p.text("headers.separator", ","))},
		{"print.key", func(line []byte, r *kgo.Record) ([]byte, error) { return key(line, r.Key) }},
		{"print.value", func(line []byte, r *kgo.Record) ([]byte, error) { return value(line, r.Value) }},
	} {
		if p.boolean(c.property, c.property == "print.value") {
			columns = append(columns, c.column)
		}
	}
	return columns
}

// nullOr prints null.literal for null. Kafka deserializes the literal instead, so that a
// tombstone fails as a long, and is 1853189228 as an integer.
func nullOr(p *properties, property string) deserializer {
	null, deserialize := p.text("null.literal", "null"), deserializerOf(p, property)
	return func(dst, data []byte) ([]byte, error) {
		if data == nil {
			return append(dst, null...), nil
		}
		return deserialize(dst, data)
	}
}

func appendTimestamp(line []byte, r *kgo.Record) ([]byte, error) {
	switch r.Attrs.TimestampType() {
	case 0:
		return fmt.Append(line, "CreateTime:", r.Timestamp.UnixMilli()), nil
	case 1:
		return fmt.Append(line, "LogAppendTime:", r.Timestamp.UnixMilli()), nil
	}
	return append(line, "NO_TIMESTAMP"...), nil
}

// labelled prints a number of the record, which is negative if the record has none.
func labelled(label string, number func(*kgo.Record) int64) column {
	return func(line []byte, r *kgo.Record) ([]byte, error) {
		if n := number(r); n >= 0 {
			return fmt.Appendf(line, "%s:%d", label, n), nil
		}
		return fmt.Appendf(line, "%s:NOT_PRESENT", label), nil
	}
}

func headersColumn(deserialize deserializer, separator string) column {
	return func(line []byte, r *kgo.Record) (_ []byte, err error) {
		if len(r.Headers) == 0 {
			return append(line, "NO_HEADERS"...), nil
		}
		for i, h := range r.Headers {
			if i > 0 {
				line = append(line, separator...)
			}
			if line, err = deserialize(append(line, h.Key+":"...), h.Value); err != nil {
				return nil, err
			}
		}
		return line, nil
	}
}
