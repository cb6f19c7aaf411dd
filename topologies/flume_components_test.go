package topologies_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// componentSections has, for each heading of docs/reference/flume-components.md, sluice's category and
// the enum of Flume's aliases, below org.apache.flume.
var componentSections = map[string]struct {
	category kinds.Category
	enum     string
}{
	"Sources":                        {kinds.Source, "conf.source.SourceType"},
	"Channels":                       {kinds.Channel, "conf.channel.ChannelType"},
	"Sinks":                          {kinds.Sink, "conf.sink.SinkType"},
	"Channel selectors":              {kinds.Selector, "conf.channel.ChannelSelectorType"},
	"Sink processors":                {kinds.Processor, "conf.sink.SinkProcessorType"},
	"Interceptors":                   {kinds.Interceptor, "interceptor.InterceptorType"},
	"Serializers of regex_extractor": {kinds.Extractor, ""},
	"Event serializers":              {kinds.Serializer, "serialization.EventSerializerType"},
	"HBase serializers":              {kinds.HBaseSerializer, ""},
	"Deserializers":                  {kinds.Deserializer, "serialization.EventDeserializerType"},
	"HTTP handlers":                  {kinds.Handler, ""},
	"Path managers":                  {kinds.PathManager, "formatter.output.PathManagerType"},
	"Config filters":                 {kinds.ConfigFilter, "conf.configfilter.ConfigFilterType"},
	"Monitoring":                     {"", "instrumentation.MonitoringType"},
}

type componentRow struct{ typ, runs, notes string }

// componentRows returns the page's rows by heading.
func componentRows(t *testing.T) map[string][]componentRow {
	t.Helper()
	page, err := os.ReadFile("../docs/reference/flume-components.md")
	if err != nil {
		t.Fatal(err)
	}
	rows, row := map[string][]componentRow{}, regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\| ?(.*)\\|$")
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		heading, table, _ := strings.Cut(section, "\n")
		if _, ok := componentSections[heading]; !ok {
			t.Errorf("the section %q is not checked; add it to componentSections", heading)
		}
		for _, cells := range row.FindAllStringSubmatch(table, -1) {
			rows[heading] = append(rows[heading], componentRow{cells[1], cells[2], cells[3]})
		}
	}
	return rows
}

func TestFlumeComponentsPageAgreesWithTheKinds(t *testing.T) {
	rows := componentRows(t)
	inJava := []kinds.Category{kinds.Source, kinds.Sink, kinds.Interceptor, kinds.Serializer, kinds.Deserializer, kinds.Handler, kinds.Selector, kinds.ConfigFilter}
	for heading, section := range componentSections {
		if section.category == "" {
			continue
		}
		for _, row := range rows[heading] {
			kind, known := kinds.Lookup(section.category, row.typ)
			var allowed []string
			switch {
			case !known:
			case kind.Support != kinds.Missing:
				allowed = []string{"native"}
			case slices.Contains(inJava, section.category):
				allowed = []string{"Java", "dead upstream"}
			default:
				allowed = []string{"dead upstream"}
			}
			if !slices.Contains(allowed, row.runs) {
				t.Errorf("%s: %s is %q, but the kinds allow %q", heading, row.typ, row.runs, allowed)
			}
			if row.runs == "Java" && !strings.HasPrefix(row.notes, "Tested") && !strings.HasPrefix(row.notes, "Not tested") {
				t.Errorf("%s: %s does not say whether it is tested", heading, row.typ)
			}
		}
		for _, kind := range kinds.All(section.category) {
			if strings.HasPrefix(kind.Class, "org.apache.flume.") && !slices.ContainsFunc(rows[heading], func(r componentRow) bool { return kind.Is(r.typ) }) {
				t.Errorf("%s: %s has no row", heading, kind.Class)
			}
		}
	}
}

func TestJavaPluginsPageHasEveryAliasOfFlume(t *testing.T) {
	tier.Long(t)
	javap := []string{"-cp", filepath.Join(peers.InstallFlume(t).Home, "lib", "*")}
	for _, section := range componentSections {
		if section.enum != "" {
			javap = append(javap, "org.apache.flume."+section.enum)
		}
	}
	out, err := exec.Command("javap", javap...).CombinedOutput()
	if err != nil {
		t.Fatalf("javap: %v\n%s", err, out)
	}
	rows := componentRows(t)
	for heading, section := range componentSections {
		if section.enum == "" {
			continue
		}
		var aliases, listed []string
		for _, constant := range regexp.MustCompile(`static final \S+\.`+section.enum+` (\w+);`).FindAllSubmatch(out, -1) {
			if alias := strings.ToLower(string(constant[1])); alias != "other" {
				aliases = append(aliases, alias)
			}
		}
		for _, row := range rows[heading] {
			if !strings.Contains(row.typ, ".") {
				listed = append(listed, row.typ)
			}
		}
		slices.Sort(aliases)
		if slices.Sort(listed); len(aliases) == 0 || !slices.Equal(listed, aliases) {
			t.Errorf("%s: the page has the aliases %q, and Flume %q", heading, listed, aliases)
		}
	}
}
