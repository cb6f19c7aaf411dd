package interceptor_test

import "testing"

func TestParseReadsTheStandardAccessLogsWithoutAPattern(t *testing.T) {
	const start = `1.2.3.4 - - [05/Mar/2024:10:00:00 +0000] `
	const fields = `{"remote_addr":"1.2.3.4","time":"2024-03-05T10:00:00Z",`
	for _, format := range []string{"nginx", "apache"} {
		checkParsed(t, []string{"format", format},
			combinedLine, `{"remote_addr":"203.0.113.9","remote_user":"ann","time":"2024-03-05T10:00:00Z","request":"GET /a?b=c HTTP/1.1",`+
				`"method":"GET","path":"/a?b=c","protocol":"HTTP/1.1","status":200,"body_bytes_sent":512,"http_referer":"https://example.com/",`+
				`"http_user_agent":"Mozilla/5.0 (X11; Linux x86_64; rv:123.0) Gecko/20100101 Firefox/123.0"}`,
			"\ufeff"+commonLine+" \r", "{"+commonFields+"}",
			start+`"-" 408 0 "-" "-"`, fields+`"status":408,"body_bytes_sent":0}`,
			start+`"" 400 0 "-" ""`, fields+`"request":"","status":400,"body_bytes_sent":0,"http_user_agent":""}`,
			start+`"\x16\x03 \xFC" 400 0`, fields+`"request":"\u0016\u0003 \\xFC","status":400,"body_bytes_sent":0}`,
			start+`"-" 400 big`, "body_bytes_sent is no int; set types.body_bytes_sent = string if it may be any text",
			start+`"GET /a b HTTP/1.0" 400 0`, fields+`"request":"GET /a b HTTP/1.0","method":"GET","path":"/a b","protocol":"HTTP/1.0","status":400,"body_bytes_sent":0}`,
			start+`"-" 200 1 "a\" \"b\\" "\x22caf\xC3\xA9\x5Cn"`, fields+`"status":200,"body_bytes_sent":1,"http_referer":"a\" \"b\\","http_user_agent":"\"café\\n"}`,
			`1.2.3.4 - a [1] [05/Mar/2024:10:00:00 +0000] "-" 401 0`, `{"remote_addr":"1.2.3.4","remote_user":"a [1]","time":"2024-03-05T10:00:00Z","status":401,"body_bytes_sent":0}`,
			`1.2.3.4 - - [31/Feb/2024:10:00:00 +0000] "-" 200 0`, `{"remote_addr":"1.2.3.4","time":"31/Feb/2024:10:00:00 +0000","status":200,"body_bytes_sent":0}`,
			start+`"-" 200 1 "-" "cut off`, `column 57: expected http_user_agent and then '"'`,
		)
	}
	checkParsed(t, []string{"format", "nginx"},
		commonLine+` "-" "-" "10.0.0.1, 10.0.0.2"`, "{"+commonFields+`,"http_x_forwarded_for":"10.0.0.1, 10.0.0.2"}`,
		commonLine+` "-" "-" "-" 0.003`, "column 72: more text follows http_x_forwarded_for, the last field of the format",
		"example.com:80 "+commonLine, "column 1: the text is no remote_addr")
	checkParsed(t, []string{"format", "apache"},
		"example.com:80 "+commonLine+` "-" "-"`, `{"server_name":"example.com","server_port":80,`+commonFields+"}",
		`::1 - "" [05/Mar/2024:10:00:00 +0000] "GET / HTTP/2.0" 304 -`, "{"+commonFields+"}",
		"Mar 5 10:00:00 web httpd: "+commonLine, "column 7: the text is no remote_user",
		"example.com "+commonLine, "column 17: the text is no remote_user")
}

func TestParseReadsAPastedLogFormat(t *testing.T) {
	for _, c := range [][]string{
		{"log_format timed '$remote_addr:$remote_port [$time_local] ' # why\n   \"rt=$request_time \\\"$host\\\"\";",
			`2001:db8::1:443 [05/Mar/2024:10:00:00 +0000] rt=2 "a"`, `{"remote_addr":"2001:db8::1","remote_port":443,"time":"2024-03-05T10:00:00Z","request_time":2.0,"host":"a"}`},
		{`$time_local $request $status`, `05/Mar/2024:10:00:00 +0000 GET / HTTP/1.1 200`,
			`{"time":"2024-03-05T10:00:00Z","request":"GET / HTTP/1.1","method":"GET","path":"/","protocol":"HTTP/1.1","status":200}`},
		{`$upstream_addr $upstream_status $upstream_response_time $msec`,
			`a:80 200 0.010 1709632800.120`, `{"upstream_addr":"a:80","upstream_status":200,"upstream_response_time":0.010,"time":"2024-03-05T10:00:00.120Z"}`,
			`a:80, b:80 : c:80 502, 404 : 200 0.1, 0.2 : 0.3 -`, `{"upstream_addr":"a:80, b:80 : c:80","upstream_status":200,"upstream_response_time":0.6,` +
				`"upstream_status_all":"502, 404 : 200","upstream_response_time_all":"0.1, 0.2 : 0.3"}`},
		{`log_format j escape=json '{"t":"$time_iso8601",' '"ua":"$http_user_agent","ref":"$http_referer","s":$status}';`,
			`{"t":"2024-03-05T11:00:00+01:00","ua":"a\",\"ref\":\"\u0001\\","ref":"","s":200}`, `{"time":"2024-03-05T10:00:00Z","http_user_agent":"a\",\"ref\":\"\u0001\\","status":200}`},
		{`escape=none '"$request_body"\t${status}s'`, "\"a\\x22\\\"\t200s", `{"request_body":"a\\x22\\","status":200}`},
		{`"\"$host\" $status"`, `"a" 200`, `{"host":"a","status":200}`},
		{`"$host" "$status"`, `"a" "200"`, `{"host":"a","status":200}`},
		{`$host - $remote_user [$status]`, `a - b - c [200]`, `{"host":"a","remote_user":"b - c","status":200}`},
		{`$scheme://$host$request_uri $status $status`, `https://a/b 200 200`, `{"scheme":"https","host_request_uri":"a/b","status":200}`},
		{`$http_user_agent $status $http_referer`, `curl 200 a b`, `{"http_user_agent":"curl","status":200,"http_referer":"a b"}`,
			`Mozilla/5.0 (X11) 200 -`, "column 13: the text is no status"},
	} {
		checkParsed(t, []string{"format", "nginx", "pattern", c[0]}, c[1:]...)
	}
}

func TestParseReadsAPastedApacheLogFormat(t *testing.T) {
	for _, c := range [][]string{
		{`LogFormat "%h %l %u %t \"%r\" %>s %b" common`, commonLine, "{" + commonFields + "}"},
		{`%h %l %u %t \"%r\" %>s %b`, commonLine, "{" + commonFields + "}"},
		{`CustomLog logs/access_log common`, commonLine, "{" + commonFields + "}"},
		{`"%h %a %s %>s %D %T 100%% \"%400,501{X-Request-Id}i\" %{sid}C"`, `a.example 1.2.3.4 302 200 1500 0 100% "x y" z`,
			`{"remote_host":"a.example","remote_addr":"1.2.3.4","original_status":302,"status":200,"request_time_us":1500,"request_time":0.0,"http_x_request_id":"x y","cookie_sid":"z"}`},
		{`%{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t %>s`, `05/Mar/2024 11:00:00.012 +0100 200`, `{"time":"2024-03-05T10:00:00.012Z","status":200}`},
		{`%{%d.%m.%Y}t %{%T}t %{end:usec}t`, `05.03.2024 10:00:00 1709632800000001`, `{"time":"2024-03-05T10:00:00Z","time_2":"2024-03-05T10:00:00.000001Z"}`},
		{`%{%FT%T}t %m`, `2024-03-05T10:00:00 GET`, `{"time":"2024-03-05T10:00:00Z","request_method":"GET"}`},
	} {
		checkParsed(t, []string{"format", "apache", "pattern", c[0]}, c[1:]...)
	}
}
