package adminserver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// grant is spelled as in docs/reference/acls.md.
func (n need) grant() string { return acl.Title(n.op) + " on " + acl.Title(n.on) }

// text is for the reference.
func (list needs) text() string {
	var lines []string
	for _, n := range list {
		if n.op == 0 {
			return n.note
		}
		var notes []string
		if n.clusterSuffices {
			notes = append(notes, fmt.Sprintf("or %s on Cluster", acl.Title(n.op)))
		}
		if n.note != "" {
			notes = append(notes, n.note)
		}
		if n.like != "" {
			notes = append(notes, "like "+n.like)
		}
		lines = append(lines, strings.TrimSuffix(n.grant()+" ("+strings.Join(notes, "; ")+")", " ()"))
	}
	return strings.Join(lines, ", ")
}

func TestEveryRouteDeclaresACLsThatItsRequestReaches(t *testing.T) {
	for _, to := range idleServer().table() {
		if len(to.needs) == 0 {
			t.Errorf("%s declares no ACLs: give it those of the Kafka request that does the same, or noACL", to.pattern)
		}
		doc := routeDocs[to.pattern]
		offered := []reflect.Type{nil, reflect.TypeFor[*http.Request]()}
		if doc.request != nil {
			offered = append(offered, reflect.PointerTo(reflect.TypeOf(doc.request)))
		}
		switch to.pattern {
		case "POST /api/v1/deploy", "POST /api/v1/topology/rollback":
			offered = append(offered, reflect.TypeFor[deployment]())
		case "POST /api/v1/plan", "POST /api/v1/topology/rollback/plan":
			offered = append(offered, reflect.TypeOf(doc.response))
		}
		for _, n := range to.needs {
			if !slices.Contains(offered, n.subject) {
				t.Errorf("%s needs %s for a %s, which it never has", to.pattern, n.grant(), n.subject)
			}
		}
	}
}

func TestARouteWithoutADeclarationIsRefused(t *testing.T) {
	w := httptest.NewRecorder()
	idleServer().checked(route{"GET /new", httpauth.Open, nil, func(http.ResponseWriter, *http.Request) {
		t.Error("its handler has run")
	}})(w, httptest.NewRequest(http.MethodGet, "/new", nil))
	if w.Code != http.StatusInternalServerError {
		t.Errorf("got %d %s, want 500", w.Code, w.Body)
	}
}

// The page is generated from the table that the Kafka API enforces.
func TestARouteNeedsWhatTheKafkaRequestOfTheSameActionNeeds(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/acls.md")
	if err != nil {
		t.Fatal(err)
	}
	ofRequest := map[string][]string{}
	for row := range strings.Lines(string(page)) {
		if cells := strings.Split(row, "|"); len(cells) > 3 {
			ofRequest[strings.TrimSpace(cells[1])] = strings.Split(strings.TrimSpace(cells[2]), "<br>")
		}
	}
	for _, to := range idleServer().table() {
		for _, n := range to.needs {
			if n.like == "" {
				continue
			}
			lines := ofRequest[n.like]
			at := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line+" ", n.grant()+" ") })
			if at < 0 || n.clusterSuffices != strings.Contains(lines[at], "or "+acl.Title(n.op)+" on Cluster") {
				t.Errorf("%s needs %s, but %s needs %q", to.pattern, needs{n}.text(), n.like, lines)
			}
			for _, line := range lines {
				if always := !strings.Contains(line, "("); always && !slices.ContainsFunc(to.needs, func(n need) bool { return n.op != 0 && n.grant() == line }) {
					t.Errorf("%s does what %s does, without %s", to.pattern, n.like, line)
				}
			}
		}
	}
}
