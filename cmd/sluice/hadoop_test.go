package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hdfsConf writes a flume.conf with two hdfs sinks at path, and more lines.
func hdfsConf(t *testing.T, path, more string) string {
	name := filepath.Join(t.TempDir(), "flume.conf")
	writeFile(t, name, `a.sources = r
a.channels = c
a.sinks = k l
a.sources.r.type = seq
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = hdfs
a.sinks.k.channel = c
a.sinks.k.hdfs.path = `+path+`
a.sinks.l.type = hdfs
a.sinks.l.channel = c
a.sinks.l.hdfs.path = `+path+"\n"+more)
	return name
}

func outputOf(args ...string) string {
	var out bytes.Buffer
	run(args, &out, &out)
	return out.String()
}

func TestValidateSaysWhereAPathWithoutAHostLeads(t *testing.T) {
	hadoop := t.TempDir()
	writeFile(t, filepath.Join(hadoop, "core-site.xml"), `<configuration><property name="fs.defaultFS" value="hdfs://prod:8020"/></configuration>`)
	t.Setenv("FLUME_CONF_DIR", "")
	for _, c := range []struct{ dir, path, want string }{
		{t.TempDir(), "/logs", "SL0340"},
		{t.TempDir(), "hdfs:///logs", "SL0341"},
		{hadoop, "/logs", ""},
		{hadoop, "hdfs:///logs", ""},
	} {
		t.Setenv("HADOOP_CONF_DIR", c.dir)
		got := outputOf("validate", hdfsConf(t, c.path, ""))
		for _, code := range []string{"SL0340", "SL0341"} {
			if strings.Contains(got, code) != (code == c.want) || !strings.Contains(got, "0 errors") {
				t.Errorf("%s: want no error, and of SL0340 and SL0341 only %q:\n%s", c.path, c.want, got)
			}
		}
	}
}

func TestNoCommandShowsTheKeysInAURL(t *testing.T) {
	tier.Medium(t)
	const url = "s3a://KEYID:SECRET/TAIL@bucket/%Y"
	for _, conf := range []string{
		hdfsConf(t, url, ""),
		hdfsConf(t, url+" # a comment", ""),
		hdfsConf(t, `"`+url+`"`, ""),
		hdfsConf(t, url+"/${undefined}", "# was "+url+"\na.sinks.l.hdfs.rollSize = "+url+"\na.sinks.l.path = "+url),
		hdfsConf(t, url, "a.sinks.l.hdfs.path = "+url+"/again\n"+url),
		hdfsConf(t, "s3a://KEYID:SECRET/TAIL@%{bucket}/x", ""),
	} {
		for _, command := range []string{"validate", "validate -o json", "validate --as-flume", "explain", "explain -o json", "convert", "graph"} {
			got := outputOf(append(strings.Fields(command), conf)...)
			if strings.Contains(got, "SECRET/") || strings.Contains(got, "TAIL") || strings.Contains(got, "KEYID") || strings.Contains(got, "unknown") && strings.Contains(got, "flag") {
				t.Errorf("sluice %s:\n%s", command, got)
			}
		}
	}
	if got := outputOf("convert", hdfsConf(t, url, "")); !strings.Contains(got, "s3a://${env:AWS_ACCESS_KEY_ID}:${env:AWS_SECRET_ACCESS_KEY}@bucket/%Y") {
		t.Errorf("convert does not put references in the place of the keys:\n%s", got)
	}
}
