//go:build long

package log4j

import (
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const version1 = `flume.root.logger=INFO,LOGFILE
flume.log.dir=/logs
log4j.rootLogger=${flume.root.logger}
log4j.appender.LOGFILE=org.apache.log4j.RollingFileAppender
log4j.appender.LOGFILE.File=${flume.log.dir}/${flume.log.file}
log4j.appender.LOGFILE.MaxFileSize=5KB
log4j.appender.LOGFILE.MaxBackupIndex=3
log4j.appender.hours=org.apache.log4j.DailyRollingFileAppender
log4j.appender.hours.File=/hours.log
log4j.appender.hours.DatePattern='.'yyyy-MM-dd-HH
log4j.appender.console=org.apache.log4j.ConsoleAppender
`

const version2 = `property.dir = ${env:NOT_SET_HERE:-/two}
appender.r.type = RollingFile
appender.r.name = Main
appender.r.fileName = ${dir}/a.log
appender.r.filePattern = ${dir}/a-%i.log.gz
appender.r.policies.size.type = SizeBasedTriggeringPolicy
appender.r.policies.size.size = 1.5 MB
appender.r.filter.threshold.type = ThresholdFilter
appender.r.filter.threshold.level = warn
rootLogger.level = debug
rootLogger.appenderRef.r.ref = Main
`

const asXML = `<?xml version="1.0" encoding="ISO-8859-1"?>
<Configuration>
<Properties><Property name="DIR">${sys:DIR:-/xml}</Property></Properties>
<Appenders>
<Async name="queue"><AppenderRef ref="main"/><AppenderRef ref="queue"/></Async>
<RollingFile name="main" fileName="${DIR}/a.log" filePattern="${DIR}/old/a.%d{yyyyMMdd}-%i">
<PatternLayout pattern="%m%n"/>
<Policies><SizeBasedTriggeringPolicy size="100 MB"/><CronTriggeringPolicy schedule="0 0 0 * * ?"/></Policies>
<DefaultRolloverStrategy max="20"><Delete><IfAccumulatedFileSize exceeds="1 GB"/><IfLastModified age="P7D"/></Delete></DefaultRolloverStrategy>
</RollingFile>
</Appenders>
<Loggers><Root level="INFO"><AppenderRef ref="queue"/></Root></Loggers>
</Configuration>
`

func TestTheFilesOfAnInstallationAreFound(t *testing.T) {
	const info, warn = slog.LevelInfo, slog.LevelWarn
	small := Rotation{MaxBytes: 5 << 10, MaxFiles: 3}
	byDefault := File{"/d/flume.log", info, info, Rotation{MaxBytes: 100 << 20, MaxFiles: 10}}
	ofXML := File{"/xml/a.log", info, info, Rotation{MaxBytes: 100 << 20, Period: Daily, MaxFiles: 10, MaxDays: 7}}
	const sink = "org.apache.flume.sink.LoggerSink"
	for i, c := range []struct {
		name, text, defines, note string
		want                      []File
	}{
		{"other", "", "flume.root.logger=INFO,console", "", nil},
		{"other", "", "flume.log.dir=/d", "", []File{byDefault}},
		{"other", "", "flume.log.dir=/d flume.root.logger=INFO,console", "only the console", nil},
		{"log4j.properties", version1, "", "rotated files", []File{{"/logs/flume.log", info, info, small}}},
		{"log4j.properties", version1, "flume.root.logger=INFO,console", "", nil},
		{"log4j.properties", version1, "flume.root.logger=INFO,typo", "typo, which is not defined", nil},
		{"log4j.properties", version1, "flume.root.logger=WARN,LOGFILE flume.log.file=b", "", []File{{"/logs/b", warn, warn, small}}},
		{"log4j.properties", version1 + "flume.log.dir=${flume.log.dir}${flume.log.dir}", "", "cannot be resolved", nil},
		{"log4j.properties", version1 + "flume.log.file=a${unset}.log", "", "${unset}, which has no value", []File{{"/logs/a.log", info, info, small}}},
		{"log4j.properties", version1 + "log4j.logger." + sink + "=INFO,hours\nlog4j.additivity." + sink + "=false", "", "",
			[]File{{"/hours.log", off, info, Rotation{Period: Hourly}}, {"/logs/flume.log", info, off, small}}},
		{"log4j2.properties", version2, "", "", []File{{"/two/a.log", warn, warn, Rotation{MaxBytes: 3 << 19, MaxFiles: 7, Compress: true}}}},
		{"log4j2.xml", asXML, "flume.root.logger=WARN,console", "layouts", []File{ofXML}},
		{"log4j2.xml", asXML, "flume.log.dir=/d", "", []File{ofXML, byDefault}},
		{"log4j2.xml", asXML[:200], "flume.log.dir=/d", "line 5", []File{byDefault}},
		{"log4j2.xml", strings.Repeat("<a>", 99), "", "nested", nil},
		{"log4j.xml", `<log4j:configuration><root/></log4j:configuration>`, "", "is ignored", nil},
		{"own.xml", asXML, "log4j.configurationFile=file://CONF/own.xml", "", []File{ofXML}},
		{"own.xml", asXML, "log4j2.configurationFile=own.xml", "", []File{ofXML}},
	} {
		for _, text := range []string{c.text, "\ufeff" + strings.ReplaceAll(c.text, "\n", "\r\n")} {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, c.name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			properties := map[string]string{}
			for pair := range strings.FieldsSeq(c.defines) {
				name, value, _ := strings.Cut(pair, "=")
				properties[name] = strings.Replace(value, "CONF", dir, 1)
			}
			files, notes := Read([]string{dir}, properties)
			if !slices.Equal(files, c.want) || !strings.Contains(strings.Join(notes, "\n"), c.note) {
				t.Errorf("case %d: got %+v and %q, want %+v and %q", i, files, notes, c.want, c.note)
			}
		}
	}
}

func TestLookupsNameTheFileThatLog4j2Writes(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Skip(err)
	}
	host, _ := os.Hostname()
	dir := t.TempDir()
	t.Setenv("USER", "")
	t.Setenv("HOME", "")
	t.Setenv("SET_HERE", "Set")
	synctest.Test(t, func(t *testing.T) { // its clock stands still
		for name, want := range map[string]string{
			"/${date:yyyy-MM-dd_HH:mm'h'}":                    time.Now().Format("/2006-01-02_15:04h"),
			"/${sys:user.name}-${hostName}":                   "/" + me.Username + "-" + host,
			"${sys:user.home}${sys:file.separator}a":          filepath.Join(me.HomeDir, "a"),
			"${log4j:configParentLocation}/logs/a":            dir + "/logs/a",
			"${log4j:configLocation}.log":                     dir + "/log4j2.xml.log",
			"/${lower:${env:SET_HERE}}-${upper:a}":            "/set-A",
			"/${env:NOT_SET_HERE}-${env:NOT_SET_HERE:-b}":     "/${env:NOT_SET_HERE}-b",
			"/${env:SET_HERE:-${sys:unset}}-${date:notADate}": "/Set-${date:notADate}",
		} {
			text := strings.Replace(asXML, "${DIR}/a.log", name, 1)
			if err := os.WriteFile(filepath.Join(dir, "log4j2.xml"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if files, notes := Read([]string{dir}, nil); len(files) != 1 || files[0].Path != want {
				t.Errorf("%s: got %+v and %q, want %s", name, files, notes, want)
			}
		}
	})
}

func FuzzConfiguration(f *testing.F) {
	for _, text := range []string{version1, version2, asXML} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(_ *testing.T, text []byte) {
		d := newDocument(nil)
		_ = d.parseXML(text)
		_ = d.parseProperties("f", text)
		d.files()
	})
}
