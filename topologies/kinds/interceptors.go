package kinds

// actions are what may happen to an event that an interceptor cannot process.
var actions = []string{"deadletter", "drop", "keep"}

// nativeInterceptors are those that Flume lacks. They do what custom classes commonly do.
var nativeInterceptors = []*Kind{
	{
		Category: Interceptor, Name: "json",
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
}
