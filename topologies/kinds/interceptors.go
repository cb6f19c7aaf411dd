package kinds

// actions are what may happen to an event that an interceptor cannot process.
var actions = []string{"deadletter", "drop", "keep"}

// nativeInterceptors are those that Flume lacks. They do what custom classes commonly do.
var nativeInterceptors = []*Kind{
	{
		Category: Interceptor, Name: "json",
		StandIn: StandIn{Keep: "headers.* defaults.* time.field time.format time.zone time.header time.output"},
		Meaning: "Checks that the body is JSON, and copies fields to headers.",
		Properties: with(typeOnly,
			Property{Name: "headers.*", Type: String, Meaning: "The path of the field that is copied to this header, such as user.id or items[0].sku."},
			Property{Name: "defaults.*", Type: String, Meaning: "The value of this header if its field is missing, null or not a valid time."},
			Property{Name: "time.field", Type: String, Meaning: "The path of a field that holds a time."},
			Property{Name: "time.format", Type: String, Default: "auto", Meaning: "The format of that field: auto, seconds, millis, micros, nanos, iso8601 or a SimpleDateFormat pattern."},
			Property{Name: "time.zone", Type: String, Meaning: "The zone of times without an offset, and of the header; the default is the local one."},
			Property{Name: "time.header", Type: String, Default: "timestamp", Meaning: "The header that gets the time."},
			Property{Name: "time.output", Type: String, Default: "millis", Meaning: "The format of that header, with the values of time.format."},
			Property{Name: "preserveExisting", Type: Bool, Default: "false", Meaning: "Whether an existing header is kept."},
			Property{Name: "accept", Type: Enum, Values: []string{"object", "any"}, Default: "object", Meaning: "Whether a body must be a JSON object, or may be any JSON value."},
			Property{Name: "onInvalid", Type: Enum, Values: actions, Default: "deadletter", Meaning: "What happens to an event whose body is not accepted."},
			Property{Name: "onMissing", Type: Enum, Values: actions, Default: "keep", Meaning: "What happens to an event if a field without a default is missing, null or not a valid time."},
		),
	},
	{
		Category: Interceptor, Name: "expr",
		StandIn: StandIn{Keep: "filter headers.* body"},
		Meaning: "Filters events, sets headers and rewrites the body with expr-lang expressions over body, headers and json.",
		Properties: with(typeOnly,
			Property{Name: "filter", Type: String, Meaning: "The condition under which an event is kept."},
			Property{Name: "headers.*", Type: String, Meaning: "The expression for this header; nil removes it."},
			Property{Name: "body", Type: String, Meaning: "The expression for the new body."},
			Property{Name: "onError", Type: Enum, Values: actions, Default: "deadletter", Meaning: "What happens to an event on which an expression fails."},
			Property{Name: "maxIterations", Type: Int, Default: "100000", Min: 1, Max: maxInt, Meaning: "Maximum iterations of all loops for one event."},
			Property{Name: "maxMemory", Type: Int, Unit: "bytes", Default: "67108864", Min: 1024, Max: 1 << 30, Meaning: "Maximum size of the values made for one event."},
			Property{Name: "timeout", Type: Duration, Unit: "ms", Default: "5000", Min: 1, Max: maxInt, Meaning: "Maximum time of the loops for one event."},
		),
	},
	{
		Category: Interceptor, Name: "redact",
		StandIn: StandIn{Name: "test key", Set: "hash.secret hash.keyFile", Keep: "find fields headers mask"},
		Meaning: "Masks or hashes personal data in the body and in named headers.",
		Properties: with(typeOnly,
			Property{Name: "find", Type: List, Meaning: "What is searched for in the body: email, card, phone, ipv4, ipv6."},
			Property{Name: "fields", Type: List, Meaning: "The JSON fields whose values are replaced, at any depth and in any letter case."},
			Property{Name: "headers", Type: List, Meaning: "The headers whose values are replaced."},
			Property{Name: "mode", Type: Enum, Values: []string{"mask", "hash"}, Default: "mask", Meaning: "Whether a value becomes the mask or its HMAC-SHA256."},
			Property{Name: "mask", Type: String, Default: "***", Meaning: "The text that replaces a value."},
			Property{Name: "hash.secret", Type: String, Meaning: "The key of the HMAC, at least 16 bytes."},
			Property{Name: "hash.keyFile", Type: Path, Meaning: "The file that holds the key, in place of hash.secret."},
			Property{Name: "onInvalid", Type: Enum, Values: actions, Default: "deadletter", Meaning: "What happens to an event that has too many matches, or is not JSON although fields are named."},
		),
	},
}
