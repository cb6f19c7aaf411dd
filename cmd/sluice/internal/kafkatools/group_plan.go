package kafkatools

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const resetPlanMax = 64 << 20 // bytes

// readResetPlan reads where groups are to go, as kafka-consumer-groups.sh writes it:
// group,topic,partition,offset, and for a single group also without its name.
func readResetPlan(path string, groups []string) (map[string][]kafkaadmin.Move, error) {
	text, err := textfile.Read(path, resetPlanMax)
	if err != nil {
		return nil, err
	}
	lines := csv.NewReader(bytes.NewReader(text))
	lines.TrimLeadingSpace = true
	plan := map[string][]kafkaadmin.Move{}
	for {
		cells, err := lines.Read()
		if errors.Is(err, io.EOF) {
			return plan, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		line, _ := lines.FieldPos(0)
		if len(cells) == 3 && len(groups) == 1 {
			cells = append([]string{groups[0]}, cells...)
		}
		if len(cells) != 4 {
			return nil, fmt.Errorf("%s:%d: want group,topic,partition,offset, or topic,partition,offset with one --group", path, line)
		}
		partition, err := strconv.ParseInt(cells[2], 10, 32)
		offset, err2 := strconv.ParseInt(cells[3], 10, 64)
		if err != nil || err2 != nil {
			return nil, fmt.Errorf("%s:%d: partition %q and offset %q: want numbers", path, line, cells[2], cells[3])
		}
		plan[cells[0]] = append(plan[cells[0]], kafkaadmin.Move{Topic: cells[1], Partition: int32(partition), After: offset})
	}
}

// writeResetPlan writes rows of group, topic, partition and offset so that readResetPlan and
// Kafka's tool can read them; a single group goes without its name.
func writeResetPlan(w io.Writer, rows [][]string, single bool) error {
	lines := csv.NewWriter(w)
	for _, r := range rows {
		if single {
			r = r[1:]
		}
		if err := lines.Write(r); err != nil {
			return err
		}
	}
	lines.Flush()
	return lines.Error()
}
