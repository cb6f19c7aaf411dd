package site

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// parsedSource is a second source in edgeTopology.
const parsedSource = `
      requests:
        type: taildir
        filegroups: {requests: "%s/${host:name}/requests[.]log"}
        headers: {requests: {topic: parsed}}
        interceptors: {fields: {type: parse, format: logfmt}, mask: {type: redact, fields: [token]}}
        channels: [disk]`

// linesPerColumn is after how many lines the parsed log has a new key, and a key a new type.
const linesPerColumn = 20

// parsed is a host's text log, which is parsed and masked there, and lands through a topic in a table without a schema.
type parsed struct {
	site    *site
	lake    *lake
	written atomic.Int64
}

func startParsed(s *site, h *host) *parsed {
	p := &parsed{site: s, lake: deployLake(s, "parsed", "serializer: parquet", "")}
	s.writers.every(2*writePause, func(int) { s.check("write a log to parse", p.log(s.path("logs", h.name, "requests.log"))) })
	return p
}

func (p *parsed) log(path string) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	number := p.written.Load()
	field, text, _ := driftOf(int(number), linesPerColumn)
	_, err = fmt.Fprintf(file, "number=%d msg=\"request %[1]d\" step%d=%[1]d token=secret-%[1]d %[3]s=%s\n", number, number/linesPerColumn, field, text)
	p.written.Add(1)
	return errors.Join(err, file.Close())
}

func (p *parsed) verify() error {
	var files [][]int64
	table := tableColumns{}
	for _, path := range p.lake.files() {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		columns := parquettest.Read(p.site.t, data).Columns
		if err := table.add(columns); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		var numbers []int64
		for row, value := range columns["number"].Strings() {
			number := int64(binary.LittleEndian.Uint64([]byte(value)))
			field, text, _ := driftOf(int(number), linesPerColumn)
			want := map[string]string{
				"number": fmt.Sprint(number), "token": "***", "msg": fmt.Sprint("request ", number),
				fmt.Sprint("step", number/linesPerColumn): fmt.Sprint(number), field: text,
			}
			if got := valuesOf(columns, row); !maps.Equal(got, want) {
				return fmt.Errorf("%s: row %d is %q, want %q", path, number, got, want)
			}
			numbers = append(numbers, number)
		}
		files = append(files, numbers)
	}
	return sameSequence("parsed lines in the lake", joinFiles(files), upTo(p.written.Load()))
}
