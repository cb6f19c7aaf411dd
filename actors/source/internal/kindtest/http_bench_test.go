package kindtest_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// Workload d: four connections that send 100 events a request.
func BenchmarkHTTP(b *testing.B) {
	var events []string
	for i := range 100 {
		events = append(events, fmt.Sprintf(`{"headers":{"h":"a"},"body":%q}`, "2026-11-22T12:00:00.000Z web07 "+kindtest.BodyOf(i)))
	}
	body := "[" + strings.Join(events, ",") + "]"
	request := fmt.Sprintf("POST / HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	const clients = 4
	src := sourcetest.New(b, builtIn.New, "http", kindtest.Settings(), sourcetest.Env(b))
	out := &kindtest.Tally{Reached: make(chan struct{}), Goal: int64(clients * b.N * 100)}
	run := sourcetest.Start(b, src, out)
	b.ReportAllocs()
	b.SetBytes(int64(clients * len(body)))
	b.ResetTimer()
	for range clients {
		conn := kindtest.Dial(b, src)
		go postRaw(b, conn, request)
	}
	<-out.Reached
	b.StopTimer()
	b.ReportMetric(float64(out.Goal)/b.Elapsed().Seconds(), "records/s")
	run.Stop()
}

// postRaw sends request b.N times and waits for each answer.
func postRaw(b *testing.B, conn net.Conn, request string) {
	answer := make([]byte, 4096)
	for range b.N {
		if _, err := io.WriteString(conn, request); err != nil {
			b.Error(err)
			return
		}
		if n, err := conn.Read(answer); err != nil || !strings.HasPrefix(string(answer[:n]), fmt.Sprintf("HTTP/1.1 %d", http.StatusOK)) {
			b.Errorf("got %q, %v", answer[:n], err)
			return
		}
	}
}
