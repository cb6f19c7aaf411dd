package adminserver

import (
	"time"

	"github.com/sluicehq/sluice/actors/agent"
)

var (
	onTable = append(onPart[:4:4], "table")

	tableOldest     = desc("sluice_sink_table_oldest_uncommitted_age_seconds", "Age, by its timestamp, of the oldest record that an iceberg sink has read and its table lacks; 0 without one.", onTable...)
	tableStalled    = desc("sluice_sink_table_stalled", "1 while commits to the table fail. `sluice health` has the cause.", onTable...)
	tableCommits    = desc("sluice_sink_table_commits_total", "Commits of records to the table.", onTable...)
	tableLastCommit = desc("sluice_sink_table_last_commit_timestamp_seconds", "When the sink last committed to the table, in Unix time.", onTable...)
)

func (m meter) table(on []string, t agent.TableStatus) {
	on = append(on[:len(on):len(on)], t.Table)
	m.gauge(tableOldest, t.Age(time.Now()).Seconds(), on...)
	m.gauge(tableStalled, truth(t.Cause != ""), on...)
	m.counter(tableCommits, t.Commits, on...)
	if !t.LastCommit.IsZero() {
		m.gauge(tableLastCommit, float64(t.LastCommit.Unix()), on...)
	}
}
