package connectors

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// fields is a row, or a record in one.
type fields = map[string]any

// A logSample draws the nth piece of a log: its lines, and the rows that they must become.
type logSample func(rnd *rand.Rand, n int, at time.Time) (text string, rows []fields)

// timestamp is a time as an engine shows it.
func timestamp(at time.Time) string {
	return "timestamp " + at.UTC().Format("2006-01-02T15:04:05.000000Z")
}

func oneOf[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

func nginxSample(rnd *rand.Rand, n int, at time.Time) (string, []fields) {
	at = at.Truncate(time.Second).In(time.FixedZone("", oneOf(rnd, 0, 2*3600, -9*3600-1800)))
	row := fields{
		"time": timestamp(at), "remote_addr": oneOf(rnd, "192.0.2.7", "2001:db8::1"),
		"method": oneOf(rnd, "GET", "POST"), "path": fmt.Sprintf("/orders/%d?q=a%%20b", n), "protocol": oneOf(rnd, "HTTP/1.1", "HTTP/2.0"),
		"status": oneOf(rnd, 200, 304, 404, 502), "body_bytes_sent": rnd.Int64N(1 << uint(1+rnd.IntN(40))),
	}
	row["request"] = fmt.Sprintf("%s %s %s", row["method"], row["path"], row["protocol"])
	// sometimes returns the text of an optional field, which a dash leaves null.
	sometimes := func(name, value, escaped string) string {
		if rnd.IntN(3) == 0 {
			return "-"
		}
		row[name] = value
		return escaped
	}
	return fmt.Sprintf("%s - %s [%s] \"%s\" %d %d \"%s\" \"%s\"\n", row["remote_addr"], sometimes("remote_user", "ann", "ann"),
		at.Format("02/Jan/2006:15:04:05 -0700"), row["request"], row["status"], row["body_bytes_sent"],
		sometimes("http_referer", "https://example.com/", "https://example.com/"),
		sometimes("http_user_agent", `Mozilla/5.0 "é" [x]`, `Mozilla/5.0 \x22\xC3\xA9\x22 [x]`)), []fields{row}
}

const springTrace = `

org.springframework.dao.DataIntegrityViolationException: could not execute statement
  Detail: Key (id)=(7) already exists.
	at com.example.shop.Orders.save(Orders.java:41) ~[classes/:na]
	at org.apache.tomcat.util.threads.TaskThread$WrappingRunnable.run(TaskThread.java:63) ~[tomcat-embed-core-10.1.19.jar:10.1.19]
	Suppressed: java.io.IOException: Broken pipe
		... 2 common frames omitted
Caused by: java.sql.SQLException: duplicate key
in table "orders"
	at org.postgresql.jdbc.PgStatement.execute(PgStatement.java:498) ~[postgresql-42.7.3.jar:42.7.3]
	... 48 common frames omitted
`

// springSample is an event on stdout, and now and then one on stderr whose entries lie between its own.
func springSample(rnd *rand.Rand, n int, at time.Time) (text string, rows []fields) {
	stdout, row := springEvent(rnd, "stdout", n, at)
	rows = append(rows, row)
	if rnd.IntN(5) == 0 {
		stderr, row := springEvent(rnd, "stderr", n, at)
		rows = append(rows, row)
		for _, entry := range stderr {
			before := rnd.IntN(min(3, len(stdout)+1))
			text += strings.Join(stdout[:before], "") + entry
			stdout = stdout[before:]
		}
	}
	return text + strings.Join(stdout, ""), rows
}

// springEvent is what Spring Boot writes to one stream, as the entries of a CRI log.
func springEvent(rnd *rand.Rand, stream string, n int, at time.Time) (entries []string, row fields) {
	at = at.Truncate(time.Millisecond)
	level, message := oneOf(rnd, "INFO", "WARN"), fmt.Sprintf(`order %d for "Zoë" : paid`, n)
	if rnd.IntN(4) == 0 {
		level, message = "ERROR", message+springTrace
	}
	row = fields{
		"time": timestamp(at), "level": level, "pid": 1, "application": "shop", "thread": oneOf(rnd, "main", "nio-8080-exec-3"),
		"logger": "com.example.shop.Orders", "message": strings.TrimSuffix(message, "\n"), "_pod": "web-0", "_stream": stream,
	}
	text := fmt.Sprintf("%s %5s 1 --- [shop] [%15s] %-40s : %s", at.Format("2006-01-02T15:04:05.000Z07:00"), level, row["thread"], row["logger"], message)
	prefix := at.Format(time.RFC3339Nano) + " " + stream
	for line := range strings.SplitSeq(text, "\n") {
		if cut := rnd.IntN(2000); cut < len(line) {
			entries, line = append(entries, prefix+" P "+line[:cut]+"\n"), line[cut:]
		}
		entries = append(entries, prefix+" F "+line+"\n")
	}
	return entries, row
}

func ecsSample(rnd *rand.Rand, n int, at time.Time) (string, []fields) {
	message, level, status := fmt.Sprintf("request %d\n\"é\"", n), oneOf(rnd, "info", "error"), oneOf(rnd, 200, 500)
	shared := fields{"message": message, "event": fields{"duration": rnd.Int64N(1 << 60), "risk_score": float64(rnd.IntN(100)) + 0.25}}
	// Later entries have more fields, so the table grows.
	if n > 300 && rnd.IntN(2) == 0 {
		shared["tags"] = []string{"shop", "eu"}
		user := fields{"name": "ann", "verified": n%2 == 0}
		if n > 1200 { // DuckDB 2.0.1 fails on this if earlier files have null for user
			user["group"] = fields{"id": n % 7}
		}
		shared["user"] = user
	}
	response := fields{"status_code": status}
	entry := fields{"@timestamp": at.Format(time.RFC3339Nano), "log.level": level, "ecs.version": "8.11", "http": fields{"response": response}}
	switch odd := rnd.IntN(50); {
	case n >= 600 && odd == 0:
		response["status_code"] = fmt.Sprint(status)
	case n == 900, n > 900 && odd == 1: // which makes text of the column, also in the earlier files
		response["status_code"] = "timeout"
	}
	code := fmt.Sprint(response["status_code"])
	row := fields{"timestamp": timestamp(at), "log_level": level, "ecs_version": "8.11", "http": fields{"response": fields{"status_code": code}}}
	for name, value := range shared {
		entry[name], row[name] = value, value
	}
	return jsonOf(entry) + "\n", []fields{row}
}
