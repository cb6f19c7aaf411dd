package client_test

import (
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
)

func TestAServerWaitsForASlowClientButNotForATrickle(t *testing.T) {
	const size = 1 << 20
	for bytesPerSecond, timesOut := range map[int]bool{512: false, 128: true} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			go func() {
				for sent := 0; sent < size; sent += bytesPerSecond {
					if _, err := client.Write(make([]byte, bytesPerSecond)); err != nil {
						return
					}
					time.Sleep(time.Second)
				}
			}()
			_, err := io.ReadFull(stall.NewReader(server, server.SetReadDeadline), make([]byte, size))
			if os.IsTimeout(err) != timesOut || !timesOut && err != nil {
				t.Errorf("at %d bytes a second: got %v, want a timeout: %t", bytesPerSecond, err, timesOut)
			}
			_ = server.Close()
			time.Sleep(time.Minute)
		})
	}
}
