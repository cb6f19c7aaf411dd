package topologies_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func classOf(t *testing.T, set *kinds.Set, c kinds.Category, typ string) javaclass.Class {
	t.Helper()
	kind, _ := set.Lookup(c, typ)
	class, ok := javaclass.Of(kind)
	if !ok {
		t.Fatalf("%s is no Java %s: %v", typ, c, set.Refusal(c, typ))
	}
	return class
}

func TestTheRuntimeIsFlumeNgs(t *testing.T) {
	home := flumeHome(t)
	for _, dir := range []string{"plugins.d/b/lib", "plugins.d/a/lib", "plugins.d/a/libext", "plugins.d/a/native", "hive/lib"} {
		write(t, filepath.Join(home, dir, "README"), nil)
	}
	write(t, home+"/hadoop/bin/hadoop", []byte("#!/bin/sh\necho a warning\n[ $1 = classpath ] && echo '/h/etc:/h/share/*' || echo java.library.path=/h/native\n"))
	jar(t, home+"/plugins.d/b/lib/b.jar", "x.Sink "+sinkInterface)
	for name, value := range map[string]string{"FLUME_CONF_DIR": "/conf", "FLUME_CLASSPATH": "/env.jar::/env/*", "FLUME_JAVA_LIBRARY_PATH": "/native",
		"HADOOP_HOME": home + "/hadoop", "HIVE_HOME": home + "/hive", "JAVA_OPTS": "-Xmx1g  -Da=1 -Dcom.sun.management.jmxremote.port=5445"} {
		t.Setenv(name, value)
	}
	settings := javaclass.Settings{Classpath: []string{"/c1:/c2"}, Options: []string{"-Xmx2g"}, Properties: map[string]string{"a": "1", "b": "two words"}}
	got := classOf(t, allowed(settings), kinds.Sink, "x.Sink").Runtime
	for _, c := range [][2]string{
		{got.Java, "~/jdk/bin/java"},
		{strings.Join(got.Classpath, ":"), "/conf:~/lib/*:/c1:/c2:/env.jar:/env/*:~/plugins.d/a/lib/*:~/plugins.d/b/lib/*:~/plugins.d/a/libext/*:/h/etc:/h/share/*:~/hive/lib/*"},
		{strings.Join(got.LibraryPath, ":"), "/native:~/plugins.d/a/native:/h/native"},
		{strings.Join(got.Options, ","), "-Xmx1g,-Da=1,-Xmx2g,-Db=two words"},
	} {
		if have := strings.ReplaceAll(c[0], home, "~"); have != c[1] {
			t.Errorf("\n got %s\nwant %s", have, c[1])
		}
	}
	inspected := classOf(t, setOf(javaclass.NewFinder(settings), javaclass.Policy{Inspect: true}), kinds.Sink, "x.Sink")
	if slices.Contains(inspected.Runtime.Classpath, "/h/etc") {
		t.Error("the hadoop script was run for a definition that is only inspected")
	}
}

func TestAClassIsFoundWhereverJavaFindsIt(t *testing.T) {
	flumeHome(t)
	dir := t.TempDir()
	file, data := classFile("x.InDir org.apache.flume.sink.AbstractSink")
	write(t, filepath.Join(dir, "classes", file), data)
	jar(t, dir+"/wild/a.JAR", "x.InWildcard "+sinkInterface)
	jar(t, dir+"/one.jar", "NoPackage "+sinkInterface, "Class-Path: dep\r\n s/linked.jar one.jar\r\n")
	jar(t, dir+"/deps/linked.jar", "x.Linked "+sinkInterface)
	jar(t, dir+"/second/p/libext/p.jar", "x.InPlugin "+sinkInterface, "x.InWildcard "+sinkInterface, "x.Odd from.a.MissingJar")
	set := allowed(javaclass.Settings{Classpath: []string{dir + "/classes", dir + "/wild/*:" + dir + "/one.jar"}, PluginsPath: []string{dir + "/first:" + dir + "/second"}})
	for name, origin := range map[string]string{"x.InDir": "classes", "x.InWildcard": "wild/a.JAR", "NoPackage": "one.jar", "x.Linked": "deps/linked.jar",
		"x.InPlugin": "second/p/libext/p.jar", "x.Odd": "second/p/libext/p.jar"} {
		if got := classOf(t, set, kinds.Sink, name).Origin; got != filepath.Join(dir, origin) {
			t.Errorf("%s comes from %s, want %s", name, got, origin)
		}
	}
}

func TestWhatIsSaidOfAClass(t *testing.T) {
	home := flumeHome(t)
	jar(t, home+"/plugins.d/p/lib/p.jar", "x.Sink "+sinkInterface, "x.Check x.Check$Maker", "x.Check$Maker "+builderInterface, "x.Plain",
		"org.apache.flume.source.jms.JMSSource "+sourceInterface, "org.apache.kudu.flume.sink.KuduSink "+sinkInterface,
		"org.apache.flume.sink.hbase2.HBase2Sink "+sinkInterface, "org.apache.flume.sink.hdfs.HDFSEventSink "+sinkInterface,
		"org.apache.flume.sink.kafka.KafkaSink "+sinkInterface, "org.apache.flume.interceptor.RegexExtractorInterceptor$Builder "+builderInterface,
		"x.Processor org.apache.flume.SinkProcessor", "x.Order org.apache.flume.sink.LoadBalancingSinkProcessor$SinkSelector",
		"org.apache.flume.channel.file.FileChannel org.apache.flume.Channel",
		"x.Channel org.apache.flume.Channel", "x.Document org.apache.flume.sink.elasticsearch.ElasticSearchEventSerializer",
		"x.Requests org.apache.flume.sink.elasticsearch.ElasticSearchIndexRequestBuilderFactory",
		"org.apache.flume.sink.elasticsearch.ElasticSearchEventSerializer", "org.apache.flume.sink.elasticsearch.ElasticSearchIndexRequestBuilderFactory",
		"org.keedio.flume.source.SQLSource "+sourceInterface, "x.Upper org.apache.flume.interceptor.RegexExtractorInterceptorSerializer")
	write(t, home+"/conf/x/Torn.class", []byte("\xca\xfe\xba\xbe\x00\x00\x00\x34\x00\x09\x01"))
	t.Setenv("FLUME_CONF_DIR", home+"/conf")
	const (
		interceptor = "r.interceptors=i r.interceptors.i.type="
		hbase       = " k.table=t k.columnFamily=f k.serializer="
		es          = "k.type=elasticsearch k.hostNames=h k.serializer="
		group       = "sinks=k\\tl sinks.l.type=null sinks.l.channel=c sinkgroups=g g.sinks=k\\tl g.processor.type="
		looked      = "looked in ~/conf, ~/lib/* (1 jar), ~/plugins.d/p/lib/* (1 jar)"
	)
	for _, c := range []struct{ properties, want, not string }{
		{"k.type=x.Sink k.any.thing=1", `note[SL0504]: sink "k": the sink x.Sink runs in a JVM, from ~/plugins.d/p/lib/p.jar`, "SL0104"},
		{interceptor + "x.Check$Maker r.interceptors.i.any=1", "the interceptor x.Check$Maker runs in a JVM", "SL0104"},
		{"r.type=JMS", "the source org.apache.flume.source.jms.JMSSource runs in a JVM", "error"},
		{"k.type=kudu", "the sink org.apache.kudu.flume.sink.KuduSink runs in a JVM", "error"},
		{"k.type=hive", `error[SL0126]: sink "k": the sink "hive" needs the Java class org.apache.flume.sink.hive.HiveSink, which was not found; ` + looked, ""},
		{"k.type=y.Gone", `error[SL0125]: sink "k": class y.Gone not found; ` + looked + "; put its jar in ~/plugins.d/NAME/lib", ""},
		{interceptor + "y.TimestampInterceptor$Builder", "mapping file", "did you mean"},
		{"k.type=y.LoggerSink", looked, "did you mean"},
		{"k.type=org.apache.flume.sink.LogerSink", `did you mean "org.apache.flume.sink.LoggerSink"?`, ""},
		{"k.type=loger", `did you mean "logger"?`, "looked in"},
		{"k.type=y.Sink", `did you mean "x.Sink"?`, ""},
		{interceptor + "x.Check", "does not implement " + builderInterface + "; name its builder: x.Check$Maker", ""},
		{interceptor + "x.Check.Maker", `did you mean "x.Check$Maker"?`, ""},
		{interceptor + "x.Check$Builder", `did you mean "x.Check$Maker"?`, ""},
		{"r.type=x.Sink", "it is a Flume sink", ""},
		{"k.type=x.Torn", `error[SL0501]: sink "k": cannot read the class x.Torn in ~/conf: not a valid class file`, ""},
		{"k.type=../x/Torn", "SL0125", "cannot read"},
		{"c.type=y.MemoryChannel", "class y.MemoryChannel not found", "did you mean"},
		{"c.type=x.Channel c.any=1", `warning[SL0507]: channel "c": sources count an event as stored once x.Channel has it`, "SL0104"},
		{"c.type=java:org.apache.flume.channel.file.FileChannel", "FileChannel runs in a JVM", "SL0507"},
		{group + "x.Processor g.processor.any=1", "the processor x.Processor runs in a JVM", "SL0104"},
		{group + "y.Gone", "class y.Gone not found", ""},
		{group + "load_balance g.processor.selector=x.Order g.processor.selector.any=1", "the sink selector x.Order runs in a JVM", "SL0104"},
		{group + "load_balance g.processor.selector=y.Gone", "class y.Gone not found", "SL0305"},
		{group + "load_balance g.processor.selector=rondom", `did you mean "random"?`, ""},
		{es + "x.Document k.serializer.any=1", "the Elasticsearch serializer x.Document runs in a JVM", "SL0104"},
		{es + "x.Requests", "needs the transport client that Elasticsearch 8 removed; implement ElasticSearchEventSerializer", ""},
		{es + "y.Gone", "class y.Gone not found", "SL0305"},
		{es + "dynamik", `did you mean "dynamic"?`, "class"},
		{es + "dynamic k.indexNameBuilder=x.Document", "does not implement org.apache.flume.sink.elasticsearch.IndexNameBuilder", ""},
		{"k.type=hbase2" + hbase + "x.Plain", "Flume's own hbase2 sink runs in place of sluice's, because serializer needs Java", "error"},
		{"k.type=hbase2" + hbase + "y.Gone", "class y.Gone not found", "SL0506"},
		{"k.type=hbase" + hbase + "x.Plain", "its class org.apache.flume.sink.hbase.HBaseSink was not found", ""},
		{"r.type=sql r.table=t r.connection.url=jdbc:oracle:thin:@db:1521:x", "because connection.url needs Java", "error"},
		{"r.type=org.keedio.flume.source.SQLSource r.table=t r.count.rows=true r.hibernate.connection.url=jdbc:mysql://db/x", "SL0530", "JVM"},
		{"r.type=sql r.custom.query=$@$ r.custom.query.position=count r.hibernate.connection.url=jdbc:postgresql://db/x", "SL0530", "JVM"},
		{"r.type=sql r.custom.query=$@$ r.wait.for.transactions=false r.hibernate.connection.url=jdbc:postgresql://db/x", "SL0532", "JVM"},
		{"r.type=sql r.custom.query=TABLE/**/t r.hibernate.connection.url=jdbc:postgresql://db/x", "SL0531", "JVM"},
		{"k.type=hdfs k.hdfs.path=viewfs://a/b", "because hdfs.path needs Java", "error"},
		{"k.type=hdfs k.hdfs.path=hdfs://a/b k.hdfs.writeFormat=x.Plain", "because hdfs.writeFormat needs Java", "error"},
		{"k.type=hdfs k.hdfs.path=hdfs://a/b k.hdfs.writeFormat=y.Gone", "error", "JVM"},
		{"k.type=org.apache.flume.sink.kafka.KafkaSink k.kafka.bootstrap.servers=a:1 k.kafka.producer.partitioner.class=x.Plain", "because kafka.producer.partitioner.class", "error"},
		{interceptor + "regex_extractor r.interceptors.i.regex=(a) r.interceptors.i.serializers=s r.interceptors.i.serializers.s.name=n r.interceptors.i.serializers.s.type=x.Upper",
			"Flume's own regex_extractor interceptor runs in place of sluice's", "error"},
	} {
		inBothForms(t, allowed(javaclass.Settings{}), c.properties, func(t *testing.T, _ *topologies.Topology, faults string) {
			if faults = strings.ReplaceAll(faults, home, "~"); !strings.Contains(faults, c.want) || c.not != "" && strings.Contains(faults, c.not) {
				t.Errorf("%s:\n got %s\nwant %q, and not %q", c.properties, faults, c.want, c.not)
			}
		})
	}
}

func TestWhatKeepsAClassFromRunning(t *testing.T) {
	for want, spoil := range map[string]func(home string, p *javaclass.Policy){
		"error[SL0503]":         func(_ string, p *javaclass.Policy) { p.AllowExec = false },
		"which has no bin/java": func(home string, _ *javaclass.Policy) { t.Setenv("JAVA_HOME", home) },
		"no java in PATH":       func(string, *javaclass.Policy) { t.Setenv("JAVA_HOME", "") },
		"warning[SL0505]":       func(home string, _ *javaclass.Policy) { write(t, home+"/lib/dep.jar", []byte("<html>")) },
		"cannot read ~/lib/p.jar: zip: not a valid zip file": func(home string, _ *javaclass.Policy) { write(t, home+"/lib/p.jar", []byte("PK")) },
		"these were not found: flume-ng-core, flume-ng-configuration": func(home string, _ *javaclass.Policy) {
			jar(t, home+"/lib/flume-ng-core-1.11.0.jar")
		},
		"there is nowhere to look": func(string, *javaclass.Policy) { t.Setenv("FLUME_HOME", "") },
	} {
		home, policy := flumeHome(t), javaclass.Policy{AllowExec: true}
		jar(t, home+"/lib/p.jar", "x.Sink "+sinkInterface)
		spoil(home, &policy)
		inBothForms(t, setOf(javaclass.NewFinder(javaclass.Settings{}), policy), "k.type=x.Sink", func(t *testing.T, _ *topologies.Topology, faults string) {
			if !strings.Contains(strings.ReplaceAll(faults, home, "~"), want) {
				t.Errorf("got %s\nwant %s", faults, want)
			}
		})
	}
}

func TestAReloadSeesNewJarsAndARunningDefinitionKeepsItsKinds(t *testing.T) {
	home, finder, policy := flumeHome(t), javaclass.NewFinder(javaclass.Settings{}), javaclass.Policy{AllowExec: true}
	jar(t, home+"/lib/p.jar", "x.Old "+sinkInterface)
	running := setOf(finder, policy)
	classOf(t, running, kinds.Sink, "x.Old")
	jar(t, home+"/lib/p.jar", "x.Replacement "+sinkInterface)
	reloaded := setOf(finder, policy)
	classOf(t, reloaded, kinds.Sink, "x.Replacement")
	if _, ok := reloaded.Lookup(kinds.Sink, "x.Old"); ok {
		t.Error("a class that is gone was found")
	}
	classOf(t, running, kinds.Sink, "x.Old")
}

func TestHomeIsInferredFromAFlumeNgLink(t *testing.T) {
	home, elsewhere := flumeHome(t), t.TempDir()
	write(t, elsewhere+"/sluice", nil)
	write(t, home+"/bin/other", nil)
	for link, target := range map[string]string{home + "/bin/flume-ng": elsewhere + "/sluice", elsewhere + "/flume-ng": home + "/bin/flume-ng"} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", home+"/bin")
	for program, want := range map[string]string{home + "/bin/flume-ng": home, "flume-ng": home, elsewhere + "/flume-ng": home, elsewhere + "/sluice": "", "other": ""} {
		if got := javaclass.HomeOf(program); got != want {
			t.Errorf("HomeOf(%s) = %q, want %q", program, got, want)
		}
	}
}

func TestOnlyTheHiveSinkGetsHivesThriftFirst(t *testing.T) {
	home := flumeHome(t)
	t.Setenv("HIVE_HOME", home+"/hive")
	jar(t, home+"/lib/sinks.jar", "org.apache.flume.sink.hive.HiveSink "+sinkInterface, "x.Sink "+sinkInterface)
	jar(t, home+"/lib/libthrift-0.14.1.jar")
	jar(t, home+"/hive/lib/libthrift-0.9.2.jar")
	jar(t, home+"/hive/lib/hive-metastore.jar", "org.apache.hadoop.hive.metastore.HiveMetaStoreClient java.lang.Object")
	set := allowed(javaclass.Settings{})
	for sink, want := range map[string]string{"hive": "/hive/lib/libthrift-0.9.2.jar", "x.Sink": "/lib/*"} {
		if got := classOf(t, set, kinds.Sink, sink).Runtime.Classpath; got[0] != home+want {
			t.Errorf("%s has the class path %q, want %s first", sink, got, want)
		}
	}
}
