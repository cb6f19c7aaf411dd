package elasticsearch

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// read returns the settings of properties given as name, value, …, and what reading them logs.
func read(properties ...string) (c settings, logged string, err error) {
	texts := map[string]string{"hostNames": "localhost"}
	for i := 0; i < len(properties); i += 2 {
		texts[properties[i]] = properties[i+1]
	}
	var log strings.Builder
	c, err = readSettings(topologies.SettingsOf(kinds.Sink, "elasticsearch", texts), api.Env{Log: slog.New(slog.NewTextHandler(&log, nil))})
	return c, log.String(), err
}

func TestHostNamesBecomeURLs(t *testing.T) {
	for _, c := range []struct {
		properties []string
		want       string
		warns      bool
	}{
		{[]string{"hostNames", "a:9300, b ,[::1]:9300"}, "[http://a:9200 http://b:9200 http://[::1]:9200]", true},
		{[]string{"hostNames", "a:9300", "client", "rest"}, "[http://a:9300]", false},
		{[]string{"hostNames", "http://a:9300,https://b/es/"}, "[http://a:9300 https://b/es]", false},
		{[]string{"hostNames", "a:9201", "ssl", "true"}, "[https://a:9201]", false},
	} {
		got, logged, err := read(c.properties...)
		var hosts []string
		for _, host := range got.hosts {
			hosts = append(hosts, string(host))
		}
		if err != nil || fmt.Sprint(hosts) != c.want || strings.Contains(logged, "transport port") != c.warns {
			t.Errorf("%q: hosts %v, log %q, error %v; want %s, warning %t", c.properties, hosts, logged, err, c.want, c.warns)
		}
	}
}

func TestBadSettingsAreRefusedWithoutShowingSecrets(t *testing.T) {
	for want, properties := range map[string][]string{
		"entry 2 holds credentials": {"hostNames", "a,https://u:s3cret@b"},
		"entry 1 needs a port":      {"hostNames", "a:70000"},
		"entry 1 is neither":        {"hostNames", "ftp://a"},
		"comma-separated":           {"hostNames", " , "},
		"but ssl is true":           {"hostNames", "http://a", "ssl", "true"},
		"is lowercase":              {"indexName", "Logs"},
		"begins with":               {"indexName", "_logs"},
		"needs a username":          {"password", "s3cret"},
		"either apiKey or":          {"username", "u", "password", "s3cret", "apiKey", "s3cret"},
		"without spaces":            {"apiKey", "ApiKey s3cret"},
		"dateFormat":                {"indexNameBuilder.dateFormat", "yyyy-qq"},
		"unknown time zone":         {"indexNameBuilder.timeZone", "Mars/Olympus"},
	} {
		if _, _, err := read(properties...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: error %v, want one with %q and no secret", properties, err, want)
		}
	}
}

func TestMessagesLackThePathOfAHost(t *testing.T) {
	err := unreachable("https://proxy:9200/s3cr3t", io.EOF)
	if want := "cannot reach https://proxy:9200/***: EOF"; !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
