package adminserver

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

// actorsNode has 30 topics of 12 partitions, of which t7-11 is failing.
type actorsNode struct{ FakeNode }

func (actorsNode) ActorTree() admin.ActorNode {
	broker := admin.ActorNode{Path: "broker", Kind: "broker", State: agent.Running}
	for i := range 30 * 12 {
		a := admin.ActorNode{Path: fmt.Sprintf("broker/partition/t%d-%d", i/12, i%12), Kind: "partition", State: agent.Running, Mailbox: i % 2}
		if a.Path == "broker/partition/t7-11" {
			a.State, a.Restarts, a.Failure, a.Stack, a.Mailbox = agent.Backoff, 3, "panic: boom", "goroutine 1", 9
		}
		broker.Children = append(broker.Children, a)
	}
	return admin.ActorNode{Name: "n1", Children: []admin.ActorNode{broker}}
}

func TestActorListFoldsSearchesAndPages(t *testing.T) {
	api := NewFor(actorsNode{}, Options{Log: slog.New(slog.DiscardHandler)}).Handler()
	for query, want := range map[string]string{
		"":                                    "2 from 0: broker(360 1) partition(360 1)",
		"open=.":                              "1 from 0: broker(360 1)",
		"path=broker/partition/t7-11&limit=3": "44 from 21: t7-11(0 1) t8-*(12 0) t9-*(12 0) goroutine 1",
		"path=broker/partition/t7-11&limit=1&offset=9": "44 from 9: t7-*(12 1) goroutine 1",
		"failed=true":                     "1 from 0: t7-11(0 1)",
		"sort=mailbox&limit=2":            "361 from 0: t7-11(0 1) t0-1(0 0)",
		"filter=T29-1&offset=500&limit=2": "3 from 2: t29-11(0 0)",
		"filter=nothing&path=nobody":      "0 from 0:",
		"sort=age":                        "400",
		"limit=1001":                      "400",
		"offset=-1":                       "400",
	} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/actors/list?"+query, nil))
		got := fmt.Sprint(w.Code)
		if page := new(actorPage); w.Code == http.StatusOK && json.Unmarshal(w.Body.Bytes(), page) == nil {
			got = fmt.Sprintf("%d from %d:", page.Total, page.Offset)
			for _, r := range page.Rows {
				got += fmt.Sprintf(" %s(%d %d)", r.Name, r.Below, r.Failing)
			}
			if page.Selected != nil {
				got += " " + page.Selected.Stack
			}
		}
		if got != want {
			t.Errorf("?%s: got %s, want %s", query, got, want)
		}
	}
}
