package topologies

import (
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAnElasticsearchSinkIsWarnedOfItsPortAndOfAnOpenIndexName(t *testing.T) {
	for _, c := range []struct{ hosts, client, index, want string }{
		{"a:9200, b:9300", "transport", "app", "SL0351"},
		{"a:9300", "rest", "app", ""},
		{"http://a:9300,b:19300", "transport", "app-%{h}", ""},
		{"a", "transport", "%{h}-app", "SL0352"},
	} {
		v, got := &validator{}, ""
		v.elasticsearch(&Component{Name: "k1", Settings: SettingsOf(kinds.Sink, "elasticsearch",
			map[string]string{"hostNames": c.hosts, "client": c.client, "indexName": c.index})})
		for _, f := range v.faults {
			got += f.Code
		}
		if got != c.want {
			t.Errorf("%+v: got the codes %q", c, got)
		}
	}
}
