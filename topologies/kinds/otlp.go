package kinds

var otlpSource = &Kind{
	Category: Source, Name: "otlp",
	Meaning: "Receives OpenTelemetry logs by OTLP/HTTP, as protobuf or JSON, and answers once they are stored.",
	Note:    "sluice only",
	Properties: with(with(sourceCommon, serverTLS...),
		Property{Name: "bind", Type: String, Default: "127.0.0.1", Meaning: "The host name or address to listen on; 0.0.0.0 is all."},
		Property{Name: "port", Type: Int, Default: "4318", Min: 0, Max: maxPort, Meaning: "The port to listen on; 0 takes a free one."},
		Property{Name: "token", Type: String, Meaning: "The bearer token that clients must send."},
		Property{Name: "maxRequestBytes", Type: Long, Unit: "bytes", Default: "20971520", Min: 1, Max: 64 << 20, Meaning: "The largest request, after decompression; larger ones are answered with status 413."},
	),
}

var otlpSink = &Kind{
	Category: Sink, Name: "otlp",
	Meaning:       "Sends events as OpenTelemetry log records by OTLP/HTTP.",
	Note:          "sluice only",
	BatchProperty: "batchSize",
	Properties: with(sinkCommon,
		Property{Name: "endpoint", Type: String, Required: true, Meaning: "The receiver's URL; /v1/logs is added unless it ends so."},
		Property{Name: "encoding", Type: Enum, Default: "protobuf", Values: []string{"protobuf", "json"}, Meaning: "The encoding of requests."},
		Property{Name: "compression", Type: Enum, Default: "gzip", Values: []string{"gzip", "none"}, Meaning: "The compression of requests."},
		Property{Name: "batchSize", Type: Int, Unit: "events", Default: "100", Min: 1, Max: maxInt, Meaning: "Maximum events per request."},
		Property{Name: "maxRequestBytes", Type: Int, Unit: "bytes", Default: "4194304", Min: 1, Max: maxInt, Meaning: "A batch that is larger before compression is split."},
		Property{Name: "token", Type: String, Meaning: "A bearer token for the Authorization header."},
		Property{Name: "headers.*", Type: String, Meaning: "An HTTP header of every request, such as Authorization."},
		Property{Name: "resource.*", Type: String, Meaning: "A resource attribute for events that lack it, such as service.name."},
		Property{Name: "truststore", Type: Path, Meaning: "The PEM, PKCS12 or JKS file with trusted certificates; the default is the system's."},
		Property{Name: "truststore-password", Type: String, Meaning: "The password of the truststore; a PEM file has none."},
		Property{Name: "trust-all-certs", Type: Bool, Default: "false", Meaning: "Whether to accept any certificate, even a forged one."},
		Property{Name: "keystore", Type: Path, Meaning: "The PEM, PKCS12 or JKS file with a client certificate and its key."},
		Property{Name: "keystore-password", Type: String, Meaning: "The password of the keystore; a PEM file has none."},
		Property{Name: "connectTimeout", Type: Duration, Unit: "ms", Default: "5000", Min: 1, Max: maxInt, Meaning: "How long connecting may take."},
		Property{Name: "requestTimeout", Type: Duration, Unit: "ms", Default: "30000", Min: 1, Max: maxInt, Meaning: "How long one request may take."},
	),
}
