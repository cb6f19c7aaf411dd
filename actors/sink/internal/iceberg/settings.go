package iceberg

import (
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/topologies"
)

// auto lets a topic's first record decide on a setting.
const auto = "auto"

// The other values of the setting mode.
const (
	modeAppend = "append"
	modeUpsert = "upsert"
)

const (
	topicEscape = "%{topic}"
	// maxNameBytes leaves room for a suffix within the 255 that Glue and file systems allow.
	maxNameBytes = 240
	// The range of commitInterval.
	minCommitInterval, maxCommitInterval = 100 * time.Millisecond, 24 * time.Hour
)

type settings struct {
	catalog         catalog.Config
	rows            rows.Options
	table           string // with topicEscape
	mode            string
	commitInterval  time.Duration
	maintenance     bool
	maxSnapshots    int
	maxRewriteBytes int64
}

func readSettings(s topologies.Settings) (settings, error) {
	set := settings{
		catalog: catalog.ReadConfig(s), rows: rows.ReadOptions(s),
		table: strings.TrimSpace(s.String("table")), mode: strings.ToLower(strings.TrimSpace(s.String("mode"))),
		maintenance: s.Bool("maintenance"), maxSnapshots: s.Int("maxSnapshots"), maxRewriteBytes: int64(s.Int("maxRewriteBytes")),
	}
	if fixed := strings.ReplaceAll(set.table, topicEscape, "t"); len(fixed) > maxNameBytes || !isTableName(fixed) {
		s.Fail("table", fmt.Sprintf("use up to %d letters, digits, _ and -, and %s; the part before a dot belongs in namespace", maxNameBytes, topicEscape))
	}
	interval, err := time.ParseDuration(strings.TrimSpace(s.String("commitInterval")))
	if err != nil || interval < minCommitInterval || interval > maxCommitInterval {
		s.Fail("commitInterval", "want a time from 100ms to 24h with its unit, such as 30s or 5m")
	}
	set.commitInterval = period.IcebergCommit.Of(interval)
	return set, s.Err()
}

// place tells whether the sink still looks for its tables where it did.
func (s *settings) place() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Appendln(nil, s.catalog.URL, s.catalog.Warehouse, s.catalog.Namespace)))
}

// nameCharacters need no quotes in any engine, and every catalog takes them.
const nameCharacters = "abcdefghijklmnopqrstuvwxyz0123456789_"

// isTableName reports whether a name is safe in a path and in a URL.
func isTableName(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), nameCharacters+"-") == ""
}

// tableNames returns the name of a topic's table, and the one to use if another topic has that.
// The second is "" if all topics share a table.
func (s *settings) tableNames(topic string) (name, second string) {
	if !strings.Contains(s.table, topicEscape) {
		return s.table, ""
	}
	name = strings.ReplaceAll(s.table, topicEscape, strings.Map(func(r rune) rune {
		if strings.ContainsRune(nameCharacters, r) {
			return r
		}
		return '_'
	}, strings.ToLower(topic)))
	name = name[:min(len(name), maxNameBytes)]
	return name, fmt.Sprintf("%s_%08x", name, crc32.ChecksumIEEE([]byte(topic)))
}
