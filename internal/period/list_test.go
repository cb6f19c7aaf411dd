//go:build long

package period

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// exemptions are the durations of over a minute that are no periods, by the reason. An entry is a
// folder with a slash at its end, a file, or a package and one of its declarations or settings.
var exemptions = map[string][]string{
	"a timeout of one operation, or the backoff after it": {
		"internal/ask lateMax",
		"actors/sink/internal/file longestCall",
		"actors/sink/internal/file openFiles",
		"actors/source/internal/java defaultTimeout",
		"runtime/internal/link/standby purgeWait",
		"runtime/internal/dlq deliverTimeout",
		"runtime/internal/link/syncer syncTimeout",
		"runtime/internal/peerhttp headerTimeout",
		"runtime/internal/tier/peer WorkTimeout",
		"runtime/internal/tier/watched partitionListingLimit",
		"runtime/node electionWait",
		"topologies/kinds hdfs.retryInterval",
		"topologies/kinds query.timeout",
	},
	"a file's date, for which sluice never waits": {
		"runtime/internal/storeplace keepFor",
	},
	"the memory of a statistic, which a unit test ages": {
		"actors/partition peakMemory",
		"runtime/internal/balance rateWindow",
		"runtime/internal/verdict Recent",
	},
	"how long a guess about a peer is trusted during an outage, which a unit test ages": {
		"runtime/kafka presumedDownMax",
	},
	"the expiry of a bounded cache, which a unit test ages": {
		"internal/tierstore idleTimeout",
	},
	"a bound on the timestamps within one object, for which nothing waits": {
		"internal/tierstore maxMergeDelay",
	},
	"when a compaction takes fewer files than usual, which a unit test ages": {
		"actors/sink/internal/iceberg/maintain settleTime",
	},
	"the cap on a share of a listed period, which is shortened with that": {
		"runtime/internal/tier/upload trimSlackMax",
	},
	"how long a past loss is shown, which changes nothing else": {
		"actors/broker lossWarningLasts",
		"actors/sink/internal/table misfitReportTime",
		"actors/source rejectionReportTime",
		"actors/source/internal/journald gapReportTime",
		"actors/source/internal/taildir lossReportTime",
		"internal/pipeline/stopreport reportTime",
		"internal/pipeline/tablestatus warningLasts",
	},
	"an upper limit of input": {
		"actors/group Defaults",
		"actors/sink/internal/httpclient RetryAfterMax",
		"actors/sink/internal/iceberg maxCommitInterval",
		"actors/txn DefaultConfig",
		"runtime/internal/adminserver deployWaitMax",
		"internal/chaos/fault.go",
		"runtime/internal/fleet maxSoak",
		"runtime/internal/fleet/edge maxThrottle",
		"runtime/kafka fetchWaitMax",
		"topologies/clientprops idleTimeout",
		"topologies/clientprops tokenCache",
		"topologies/configs group.max.session.timeout.ms",
		"topologies/configs group.share.max.record.lock.duration.ms",
		"topologies/configs log.message.timestamp.after.max.ms",
		"topologies/configs message.timestamp.after.max.ms",
		"topologies/configs transaction.max.timeout.ms",
	},
	"follows a peer whose time is not compressed: Kafka, HDFS, a KDC, logrotate, a file's writer, an HTTP client": {
		"actors/internal/kafkaclient defaultOffsetRetention",
		"actors/sink/internal/file/webhdfs repairWait",
		"actors/source/internal/deserializer QuietWithinLine",
		"actors/source/internal/otlp idleTimeout",
		"actors/source/internal/remotedir openAgeMax",
		"actors/source/internal/spooldir deleteAfter",
		"actors/source/internal/taildir copyAgeMax",
		"internal/client/",
		"runtime/internal/adminserver serve",
	},
	"a unit or calendar arithmetic": {
		"actors/share duration",
		"actors/sink/internal/escape/escape_time.go",
		"actors/sink/internal/typed/timefield.go",
		"actors/sink/internal/iceberg/rows usualFromMs",
		"actors/sink/internal/iceberg/rows usualToMs",
		"internal/encoding/eventtime/",
		"internal/schema/datum Day",
	},
	"a Kafka config whose default has no effect": {
		"topologies/configs log.retention.check.interval.ms",
		"topologies/configs producer.id.expiration.check.interval.ms",
		"topologies/configs sasl.login.refresh.buffer.seconds",
		"topologies/configs sasl.oauthbearer.assertion.claim.exp.seconds",
		"topologies/configs/broker_no_effect.go",
	},
	"in a command, not in a node": {
		"cmd/",
		"internal/load/measure/",
	},
	"the console's time axis, a fixed number of samples": {
		"runtime/internal/adminserver/internal/timeseries Window",
	},
}

// product parses the packages that a release is built from, but for this one.
func product(t *testing.T) (*token.FileSet, map[string][]*ast.File) {
	root := os.DirFS("../..")
	positions := token.NewFileSet()
	packages := map[string][]*ast.File{}
	parse := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (strings.HasSuffix(name, "test") || entry.Name() == "testdata" || name == "internal/period" || name == "internal/testing"):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		packages[path.Dir(name)] = append(packages[path.Dir(name)], file)
		return err
	}
	for _, folder := range []string{"actors", "cmd", "internal", "persistence", "runtime", "topologies"} {
		if err := fs.WalkDir(root, folder, parse); err != nil {
			t.Fatal(err)
		}
	}
	return positions, packages
}

func TestEveryDurationOverAMinuteIsListedOrExempt(t *testing.T) {
	positions, packages := product(t)
	used := map[string]bool{}
	for dir, files := range packages {
		for _, f := range scan(files) {
			at := positions.Position(f.pos)
			if entry := exemptionOf(at.Filename, f.name); entry != "" {
				used[entry] = true
			} else if !slices.ContainsFunc(All, f.configures) {
				t.Errorf("%s: %v is not the default of a listed period; add it to list.go, or %q to the exemptions", at, f.length, dir+" "+f.name)
			}
		}
	}
	for _, entries := range exemptions {
		for _, entry := range entries {
			if !used[entry] {
				t.Errorf("the exemption %q matches nothing; remove it", entry)
			}
		}
	}
}

func (f finding) configures(p *Period) bool {
	return f.length == p.Default && slices.Contains(strings.Split(p.Setting, ", "), f.name)
}

func exemptionOf(file, name string) string {
	for _, entries := range exemptions {
		for _, entry := range entries {
			if strings.HasPrefix(file, entry) || entry == path.Dir(file)+" "+name {
				return entry
			}
		}
	}
	return ""
}

func TestEveryPeriodIsAppliedAndReported(t *testing.T) {
	_, packages := product(t)
	applied := map[string]bool{}
	reported := map[string]bool{}
	note := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		for _, argument := range call.Args { // handed to a function that applies it
			applied[periodNamed(argument)] = true
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok {
			switch method.Sel.Name {
			case "Of", "Duration":
				applied[periodNamed(method.X)] = true
			case "Fired", "FiredIf", "FiredOnceIf":
				reported[periodNamed(method.X)] = true
			}
		}
		return true
	}
	for _, files := range packages {
		for _, file := range files {
			ast.Inspect(file, note)
		}
	}
	for _, p := range All {
		if !applied[p.Name] {
			t.Errorf("nothing calls Of or Duration of period.%s", p.Name)
		}
		if !reported[p.Name] {
			t.Errorf("nothing reports a firing of period.%s", p.Name)
		}
	}
}

// periodNamed is NAME if x is period.NAME.
func periodNamed(x ast.Expr) string {
	if s, ok := x.(*ast.SelectorExpr); ok && textOf(s.X) == "period" {
		return s.Sel.Name
	}
	return ""
}
