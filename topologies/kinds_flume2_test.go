package topologies_test

import (
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestTheClassNamesOfFlume2NameTheBuiltInKinds(t *testing.T) {
	for category, classes := range map[kinds.Category]map[string]string{
		kinds.Source: {
			"rpc.avro.source.AvroSource": "avro", "rpc.thrift.source.ThriftSource": "thrift", "rpc.avro.source.SpoolDirectorySource": "spooldir",
			"source.syslog.SyslogTcpSource": "syslogtcp", "source.syslog.SyslogUDPSource": "syslogudp", "source.syslog.MultiportSyslogTCPSource": "multiport_syslogtcp",
			"source.netcat.NetcatSource": "netcat", "source.netcat.NetcatUdpSource": "netcatudp",
		},
		kinds.Sink:         {"rpc.avro.sink.AvroSink": "avro", "rpc.thrift.sink.ThriftSink": "thrift"},
		kinds.Serializer:   {"rpc.avro.serialization.FlumeEventAvroEventSerializer$Builder": "avro_event"},
		kinds.Deserializer: {"rpc.avro.serialization.AvroEventDeserializer$Builder": "avro"},
	} {
		for class, want := range classes {
			if kind, ok := kinds.Lookup(category, "org.apache.flume."+class); !ok || kind.Name != want {
				t.Errorf("the %s %s is not the kind %s", category, class, want)
			}
		}
	}
}
