package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers is the import order of the repository, lowest first. A package imports
// from the lines above its own, and nothing else of ours. A new package gets a
// place here; choosing it is choosing what the package may know.
var layers = [][]string{
	{"internal/task", "topologies/charsets"},
	{"topologies/textfile", "topologies/textfile/textfiletest"},
	{"cmd/sluice/internal/terminal", "topologies/internal/redact", "runtime/internal/peeruid", "runtime/internal/socketpath", "runtime/internal/security", "topologies/jaas", "topologies/javalocale", "topologies/javazone"},
	{"actors/internal/hadoopconf", "actors/internal/kerberos", "actors/internal/pb", "actors/internal/puterr", "actors/internal/servertext", "actors/internal/zookeeper/zktest", "runtime/internal/ganglia"},
	{"actors/internal/flumelog", "actors/internal/hadoopsasl", "actors/gssapi"},
	{"actors/backoff", "actors/faultpoint", "persistence/binread", "persistence/encryption", "persistence/internal/compactguard", "persistence/membudget", "persistence/storetest", "runtime/internal/memlimit"},
	{"actors/internal/jceks", "persistence/record", "topologies/kinds", "topologies/configs"},
	{"topologies/javaclass"},
	{"actors/internal/zookeeper"},
	{"actors/znode"},
	{"persistence/segment", "topologies"},
	{"persistence", "topologies/flume", "topologies/tlsprops"},
	{"internal/storeplace", "topologies/oauthprops", "actors/internal/thriftsasl"},
	{"persistence/deadletter", "persistence/partitionlog", "persistence/channelstate", "persistence/offsets", "topologies/load", "topologies/clientprops", "topologies/fetchguard"},
	{"persistence/raftstate", "runtime/internal/serverprops", "topologies/examples"},
	{"actors/internal/s3", "actors/internal/webhdfs", "actors/internal/hdfs"},
	{"actors/internal/jsonscan"},
	{"actors/internal/exprjson"},
	{"actors/filter"},
	{"actors/tap"},
	{"actors/internal/jvm"},
	{"actors/internal/hdfs/hdfstest", "actors/internal/s3/s3test"},
	{"actors/ask", "actors/calls", "actors/clock", "actors/fifo", "actors/inbox", "actors/sim", "actors/supervise"},
	{"internal/service", "internal/service/servicetest", "actors/replica", "actors/avrorpc", "actors/thriftrpc"},
	{"actors/partition"},
	{"actors/controller", "actors/partition/partitiontest"},
	{"actors/group", "actors/txn", "actors/broker/internal/throttle"},
	{"actors/share", "actors/internal/clientstats", "actors/internal/serial"},
	{"actors/producer", "actors/consumer"},
	{"actors/internal/kafkaclient", "actors/internal/topicreader", "actors/internal/runloop"},
	{"actors/channel", "actors/internal/eventtime", "actors/internal/hbaseclient", "actors/internal/hbaseclient/hbasetest"},
	{"actors/source/api", "actors/sink/api", "actors/internal/otlp"},
	{"actors/internal/deadletter", "actors/source/interceptor/internal/reject"},
	{"actors/source/interceptor/internal/expression", "actors/source/interceptor/internal/jsonheaders", "actors/source/interceptor/internal/redaction"},
	{"actors/source/interceptor", "actors/channel/channeltest"},
	{"actors/source/internal/batching", "actors/source/internal/fileio", "actors/source/internal/hadoopfile", "actors/source/internal/wait"},
	{"actors/source/internal/multiline"},
	{"actors/source/internal/deserializer", "actors/source/internal/netio"},
	// The kinds of sources share one layer, so none can import another.
	{"actors/source/internal/exec", "actors/source/internal/generate", "actors/source/internal/http", "actors/source/internal/java", "actors/source/internal/kafka", "actors/source/internal/netcat",
		"actors/source/internal/otlp", "actors/source/internal/remotedir", "actors/source/internal/rpc", "actors/source/internal/spooldir", "actors/source/internal/sql", "actors/source/internal/syslog", "actors/source/internal/taildir"},
	{"actors/sink/internal/escape", "actors/sink/internal/fixture", "actors/sink/internal/parquet", "actors/sink/internal/parquet/parquettest", "actors/sink/internal/probe", "actors/sink/internal/rewrite"},
	{"actors/sink/internal/format"},
	// So do the kinds of sinks.
	{"actors/sink/internal/elasticsearch", "actors/sink/internal/file", "actors/sink/internal/hbase", "actors/sink/internal/http", "actors/sink/internal/java", "actors/sink/internal/kafka", "actors/sink/internal/logger", "actors/sink/internal/null", "actors/sink/internal/otlp", "actors/sink/internal/rpc"},
	{"actors/sink/internal/file/hdfs", "actors/sink/internal/file/local", "actors/sink/internal/file/s3", "actors/sink/internal/file/webhdfs"},
	{"actors/source", "actors/sink"},
	{"actors/agent", "actors/broker", "actors/source/sourcetest", "actors/sink/sinktest", "actors"},
	{"actors/source/internal/kindtest", "actors/sink/internal/kindtest", "actors/sink/internal/file/backendtest"},
	{"runtime/internal/inprocess", "runtime/internal/tunnel", "runtime/internal/acl", "runtime/internal/certs", "runtime/internal/certs/certstest", "runtime/internal/audit"},
	{"runtime/internal/oauth", "runtime/internal/scrub", "runtime/kafka/internal/sendfile"},
	{"runtime/internal/denial", "runtime/internal/sasl", "runtime/internal/httpauth"},
	{"runtime/internal/localclient"},
	{"runtime/internal/peerhttp", "runtime/chaos"},
	{"runtime/backup", "runtime/config", "runtime/transport"},
	{"runtime/internal/faults", "runtime/internal/faults/process"},
	{"runtime/kafka", "runtime/fault", "actors/broker/brokertest"},
	{"runtime/kafkaadmin", "runtime/admin/internal/paging"},
	{"runtime/admin/internal/clusterstate", "runtime/admin/internal/actortree"},
	{"runtime/admin/internal/groups", "runtime/admin/internal/access"},
	{"runtime/internal/dlq"},
	{"runtime/deploy"},
	{"runtime/internal/diagnostics"},
	{"runtime/admin/internal/console"},
	{"runtime/admin/internal/records", "runtime/admin/internal/topics"},
	{"runtime/admin"},
	{"runtime/node"},
	{"runtime/daemon"},
	{"cmd/sluice/internal/topotest/standin"},
	{"cmd/sluice/internal/topotest/testfile"},
	{"cmd/sluice/internal/topotest/schedule", "cmd/sluice/internal/localnode"},
	{"cmd/sluice/internal/cli", "cmd/sluice/internal/tuning"},
	{"cmd/sluice/internal/bundle", "cmd/sluice/internal/monitoring", "cmd/sluice/internal/topotest/match", "cmd/sluice/internal/topotest/report"},
	{"cmd/sluice/internal/topotest/harness", "cmd/sluice/internal/topotest/scaffold", "cmd/sluice/internal/topotest/verdict"},
	{"cmd/sluice/internal/remoteconf"},
	{"cmd/sluice/internal/kafkaclient", "cmd/sluice/internal/datadir", "cmd/sluice/internal/deadletters", "cmd/sluice/internal/inspect", "cmd/sluice/internal/flumeng", "cmd/sluice/internal/validate"},
	{"cmd/sluice/internal/acls", "cmd/sluice/internal/securityinit", "cmd/sluice/internal/verify"},
	{"cmd/sluice/internal/chaoscmd", "cmd/sluice/internal/tapcmd", "cmd/sluice/internal/users", "cmd/sluice/internal/top"},
	{"cmd/sluice/internal/kafkatools", "cmd/sluice/internal/avroclient", "cmd/sluice/internal/bench", "cmd/sluice/internal/cluster"},
	{"cmd/sluice/internal/capacity", "cmd/sluice/internal/demo", "cmd/sluice/internal/explain", "cmd/sluice/internal/topotest"},
	{"cmd/sluice"},
}

const (
	module     = "github.com/sluicehq/sluice"
	protoactor = "github.com/asynkron/protoactor-go"
)

func TestImportsGoDownTheLayers(t *testing.T) {
	level := map[string]int{}
	for i, layer := range layers {
		for _, pkg := range layer {
			level[pkg] = i
		}
	}
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		pkg := strings.TrimPrefix(words[0], module+"/")
		from, known := level[pkg]
		outside := strings.HasPrefix(pkg, "e2e")
		if !known && !outside {
			t.Errorf("%s is in no layer: give it a line", pkg)
			continue
		}
		seen++
		for _, path := range words[1:] {
			imported, ours := strings.CutPrefix(path, module+"/")
			switch to, ok := level[imported]; {
			case !ours || strings.HasPrefix(pkg, "cmd/sluice") && (imported == "e2e/check" || imported == "e2e/gen"):
			case outside && strings.HasPrefix(imported, "e2e/"):
			case outside:
				t.Errorf("%s imports %s, but what stands outside imports nothing of ours", pkg, imported)
			case !ok || to >= from:
				t.Errorf("%s imports %s, which is not below it", pkg, imported)
			}
		}
	}
	if seen < 10 {
		t.Errorf("only %d packages were looked at", seen)
	}
}

// The image holds nothing but the binary: hdfs.timeZone and TZ would be refused, or
// silently mean UTC.
func TestTheBinaryBringsItsOwnTimeZones(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(strings.Fields(string(out)), "time/tzdata") {
		t.Error("time/tzdata is not a part of it")
	}
}

// sources calls look with every Go file of the repository.
func sources(t *testing.T, look func(path string, file *ast.File, at func(ast.Node) token.Position)) {
	t.Helper()
	root, n := filepath.Join("..", ".."), 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		n++
		name, _ := filepath.Rel(root, path)
		look(filepath.ToSlash(name), file, func(n ast.Node) token.Position {
			at := files.Position(n.Pos())
			at.Filename = name
			return at
		})
		return nil
	})
	if err != nil || n < 20 {
		t.Fatalf("looked at %d files: %v", n, err)
	}
}

// importName is the name under which file uses the package at path, "" when it
// does not.
func importName(file *ast.File, path string) string {
	for _, i := range file.Imports {
		if p, _ := strconv.Unquote(i.Path.Value); p == path {
			if i.Name != nil {
				return i.Name.Name
			}
			return path[strings.LastIndexByte(path, '/')+1:]
		}
	}
	return ""
}

// selected calls found for each use of pkg.name in file.
func selected(file *ast.File, pkg string, names []string, found func(*ast.SelectorExpr)) {
	ast.Inspect(file, func(n ast.Node) bool {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		x, isName := s.X.(*ast.Ident)
		for _, name := range names {
			if s.Sel.Name == name && (pkg == "" || isName && x.Name == pkg) {
				found(s)
			}
		}
		return true
	})
}

// The state of an actor belongs to it alone. Where a lock seems to be needed, a
// message is missing.
func TestNoActorHasALock(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		if pkg := importName(file, "sync"); pkg != "" && strings.HasPrefix(path, "actors/") && strings.HasSuffix(path, "/actor.go") {
			selected(file, pkg, []string{"Mutex", "RWMutex"}, func(s *ast.SelectorExpr) {
				t.Errorf("%s: a %s in an actor", at(s), s.Sel.Name)
			})
		}
	})
}

// Protoactor's futures race when they time out; actors/ask waits instead.
func TestNobodyUsesProtoactorsFutures(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		if importName(file, protoactor+"/actor") == "" {
			return
		}
		selected(file, "", []string{"RequestFuture", "NewFuture", "AwaitFuture", "ReenterAfter", "StopFuture", "PoisonFuture"}, func(s *ast.SelectorExpr) {
			t.Errorf("%s: %s is a future of protoactor; ask with actors/ask", at(s), s.Sel.Name)
		})
	})
}

// What happens before main is seen by nobody: tables are literals, and main says
// what is started. The one exception is runtime/daemon/storecheck.go, whose variable
// initializer must end the store-checking child before an embedder's main runs.
func TestNoPackageHasAnInit(t *testing.T) {
	sources(t, func(_ string, file *ast.File, at func(ast.Node) token.Position) {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s: func init", at(f))
			}
		}
	})
}

// A test that sleeps and hopes is slow and fails on a busy machine. Inside
// synctest.Test the clock is the test's own, and sleeping takes no time.
func TestNoTestSleepsOutsideABubble(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		pkg := importName(file, "time")
		if pkg == "" || !strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "e2e/") || importName(file, "testing/synctest") != "" {
			return
		}
		selected(file, pkg, []string{"Sleep"}, func(s *ast.SelectorExpr) {
			t.Errorf("%s: time.Sleep in a test; wait for what is meant, or use testing/synctest", at(s))
		})
	})
}

// Protoactor is frozen and has traps, so few packages know it.
func TestOnlyActorsKnowProtoactor(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		for _, may := range []string{"actors/", "internal/service/", "runtime/transport/", "runtime/node/"} {
			if strings.HasPrefix(path, may) {
				return
			}
		}
		for _, i := range file.Imports {
			if p, _ := strconv.Unquote(i.Path.Value); strings.HasPrefix(p, protoactor) {
				t.Errorf("%s: imports %s", at(i), p)
			}
		}
	})
}
