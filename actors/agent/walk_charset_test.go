package agent_test

import (
	"maps"
	"regexp"
	"testing"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Validation, which also builds each component, takes every character set wherever one
// can be named, and nothing else.
func TestEveryCharsetPropertyTakesEverySet(t *testing.T) {
	tier.Slow(t)
	names := []string{"GBK", "cp936", "gb2312", "csBig5", "MS932", "ksc_5601", "ansi-1251", "ISO_8859-2:1987", "866", "UnicodeLittle"}
	if !tier.Sample() {
		names = append(names, charsets.Names()...)
	}
	looksLikeOne := regexp.MustCompile(`(?i)charset`)
	w, walked := newWalk(t), 0
	for category, place := range walkPlaces {
		for _, kind := range kinds.All(category) {
			conf := map[string]string{}
			setAll(conf, "", walkBase)
			setAll(conf, "", place.around)
			setAll(conf, place.prefix, walkNeeds[string(category)+" "+kind.Name])
			if conf[place.key] = kind.Name; kind.Name == "sql" { // validation does not connect
				setAll(conf, place.prefix, "hibernate.connection.url=jdbc:postgresql://127.0.0.1:PORT/d hibernate.connection.user=u table=t")
			}
			for _, p := range kind.Properties {
				if p.Type != kinds.Charset {
					if looksLikeOne.MatchString(p.Name) && p.Support != kinds.Ignored {
						t.Errorf("%s %s: %s is not of type Charset", category, kind.Name, p.Name)
					}
					continue
				}
				walked++
				takes := func(name string) bool {
					changed := maps.Clone(conf)
					changed[place.prefix+placeholder.ReplaceAllString(p.Name, "0")] = name
					return w.validated(changed) != nil
				}
				for _, name := range names {
					c, err := charsets.Lookup(name)
					if err != nil {
						t.Fatal(err)
					}
					// A syslog header is ASCII, in front of the body.
					if want := c.Unit() == 1 || kind.Name != "multiport_syslogtcp"; takes(name) != want {
						t.Errorf("%s %s: %s = %s: valid is %v", category, kind.Name, p.Name, name, !want)
					}
				}
				if takes("EBCDIC") {
					t.Errorf("%s %s: %s takes a set that does not exist", category, kind.Name, p.Name)
				}
			}
		}
	}
	if walked < 8 {
		t.Errorf("only %d properties were found", walked)
	}
}
