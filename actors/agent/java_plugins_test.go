package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAPluginsOwnCountersShowInTheStatus(t *testing.T) {
	r := runAgent(t, seq750+writer+"sinks.k.type=Plugins$Counting sinks.k.size=30")
	eventually(t, "the sink's counter is reported", func() bool { return r.Report.Status().Sinks[0].JavaCounters["SINK.k"]["EventWriteFail"] == "1" })
}

// rollingGroup is a group of k, which writes to DIR, and l.
const rollingGroup = seq750 + `sinks=k,l sinks.k.type=file_roll sinks.k.sink.directory=DIR sinks.k.sink.rollInterval=0 sinks.l.channel=c
	sinkgroups=g sinkgroups.g.sinks=k,l `

func (r *running) wantRolledOnce(n int) {
	r.t.Helper()
	eventually(r.t, "all events are delivered", func() bool { return r.Report.Status().Ledger.Delivered >= int64(n) })
	if got, ledger := len(strings.Fields(r.rolled())), r.Report.Status().Ledger; got != n || ledger.Unaccounted != 0 || ledger.Delivered != int64(n) {
		r.t.Errorf("k has %d events, want %d; the ledger is %+v", got, n, ledger)
	}
}

func TestAJavaProcessorChoosesTheSinkAlsoAfterItsJVMHasEnded(t *testing.T) {
	r := runAgent(t, rollingGroup+`sinks.l.type=null sinkgroups.g.sinks=l,k sinkgroups.g.processor.type=Plugins$Picker
		sinkgroups.g.processor.pick=k sinkgroups.g.processor.faultFile=DIR/k.fault sinkgroups.g.processor.fault=exit`)
	r.wantRolledOnce(750)
	if p := r.actorStatus("sink/g"); p.Restarts != 1 || !strings.Contains(p.Stack, "Plugins.misbehave") {
		t.Errorf("the actor shows %+v", p)
	}
}

func TestAJavaSelectorOrdersTheSinksAndHearsOfFailures(t *testing.T) {
	r := runAgent(t, rollingGroup+`sinks.l.type=file_roll sinks.l.sink.directory=/dev/null/none sinkgroups.g.processor.type=load_balance
		sinkgroups.g.processor.selector=Plugins$Backwards sinkgroups.g.processor.selector.notes=DIR/failed`)
	r.wantRolledOnce(750)
	if got := r.read("failed"); !strings.HasPrefix(got, "l\nl\n") || strings.Contains(got, "k") {
		t.Errorf("the selector heard of %q, want l before each batch", got)
	}
}

func TestEventsPassThroughAJavaChannelThatFillsUp(t *testing.T) {
	r := runAgent(t, seq750+`channels.c.type=Plugins$Sieve channels.c.drop=7 channels.c.capacity=200 channels.c.transactionCapacity=100
		channels.c.keep-alive=0 sources.r.batchSize=100 sinks.k.type=file_roll sinks.k.sink.directory=DIR sinks.k.sink.rollInterval=0`)
	r.wantRolledOnce(749)
	eventually(t, "the dropped event is accounted for, and the takes are committed", func() bool {
		s := r.Report.Status()
		own := s.Channels[0].JavaCounters
		return s.Ledger.Dropped == 1 && s.Ledger.Held == 0 && own["CHANNEL.c"]["EventTakeSuccessCount"] == "749"
	})
}

func TestEventsThatStayInAJavaChannelAreHeldAndReportedAtTheStop(t *testing.T) {
	r := runAgent(t, seq750+"channels.c.type=Plugins$Sieve sinks=none")
	eventually(t, "the events are held", func() bool { return r.Report.Status().Ledger.Held == 750 && r.Report.Status().Channels[0].Size == 750 })
	if r.stop(); !strings.Contains(r.log.String(), "lost unless its class stores them") {
		t.Errorf("the log is %s", r.log)
	}
}

func TestAJavaChannelThatCannotStartSaysWhy(t *testing.T) {
	r := runAgent(t, seq750+"channels.c.type=Plugins$Sieve channels.c.transactionCapacity=2000 sinks.k.type=null")
	eventually(t, "the channel is in backoff", func() bool {
		c := r.Report.Status().Channels[0]
		return c.State == agent.Backoff && strings.Contains(c.Reason, "Transaction Capacity")
	})
}

func TestJavaClassesMakeTheDocumentsAndIndexesOfElasticsearch(t *testing.T) {
	tier.Long(t)
	var mu sync.Mutex
	var bulks string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		mu.Lock()
		defer mu.Unlock()
		bulks += regexp.MustCompile(`,"_id":"[^"]*"`).ReplaceAllString(string(body), "")
		items := strings.Repeat(`,{"index":{"status":201}}`, strings.Count(string(body), "\n")/2)
		_, _ = fmt.Fprintf(w, `{"items":[%s]}`, strings.TrimPrefix(items, ","))
	}))
	t.Cleanup(server.Close)
	r := runAgent(t, `sources.r.type=seq sources.r.totalEvents=4 sinks.k.type=elasticsearch sinks.k.indexName=app sinks.k.serializer=Plugins$Document
		sinks.k.serializer.field=n sinks.k.indexNameBuilder=Plugins$Document sinks.k.hostNames=`+server.URL)
	eventually(t, "two events are indexed, and two are dead letters", func() bool {
		ledger := r.Report.Status().Ledger
		return ledger.Delivered == 2 && ledger.DeadLettered == 2
	})
	mu.Lock()
	defer mu.Unlock()
	if want := `{"index":{"_index":"app-n0"}}` + "\n" + `{"n":0}` + "\n" + `{"index":{"_index":"app-n3"}}` + "\n" + `{"n":3}` + "\n"; bulks != want {
		t.Errorf("the server got %q, want %q", bulks, want)
	}
}
