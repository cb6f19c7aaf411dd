package kerberos

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
)

// scriptedKDCs are two KDCs without a network. Their endpoints are udp1, udp2, tcp1 and tcp2.
type scriptedKDCs struct {
	transport
	conf      krb5Conf
	behaviour map[string]string // by endpoint; the default is to answer
}

// ask returns which endpoints a request went to, when, and how it ended.
func (s *scriptedKDCs) ask(ctx context.Context) string {
	var mu sync.Mutex
	var log []string
	began := time.Now()
	name := func(e endpoint) string { return e.network + strings.TrimPrefix(e.address, "127.0.0.1:") }
	s.roundTrip = func(ctx context.Context, a attempt, _ kdcRequest) ([]byte, error) {
		mu.Lock()
		log = append(log, fmt.Sprint(name(a.endpoint), "@", time.Since(began)))
		mu.Unlock()
		return behave(ctx, s.behaviour[name(a.endpoint)])
	}
	_, from, err := s.send(ctx, kdcRequest{conf: s.conf, realm: "R", hosts: []string{"127.0.0.1:1", "127.0.0.1:2"}, message: []byte("request")})
	synctest.Wait()
	result := name(from)
	if Unreachable(err) {
		result = "none"
	}
	return fmt.Sprintf("%s: %s@%v", strings.Join(log, " "), result, time.Since(began))
}

func behave(ctx context.Context, behaviour string) ([]byte, error) {
	switch behaviour {
	case "dead":
		return nil, errors.New("connection refused")
	case "silent":
		return delayed(ctx, time.Hour, nil)
	case "slow":
		return delayed(ctx, 8*time.Second, []byte{asReplyTag})
	case "garbage":
		return []byte("hello"), nil
	case "too big":
		return encodedError(errorcode.KRB_ERR_RESPONSE_TOO_BIG), nil
	case "unavailable":
		return encodedError(errorcode.KDC_ERR_SVC_UNAVAILABLE), nil
	case "refuses":
		return encodedError(errorcode.KDC_ERR_PREAUTH_FAILED), nil
	}
	return []byte{asReplyTag}, nil
}

func TestKDCsAreAskedInOrderByBothProtocols(t *testing.T) {
	type kdcs = map[string]string
	all := func(b string) kdcs { return kdcs{"udp1": b, "udp2": b, "tcp1": b, "tcp2": b} }
	for _, c := range []struct {
		setting   string
		behaviour kdcs
		want      string
	}{
		{"", nil, "udp1@0s: udp1@0s"},
		{"", kdcs{"udp1": "refuses"}, "udp1@0s: udp1@0s"},
		{"", kdcs{"udp1": "silent", "tcp1": "silent"}, "udp1@0s tcp1@1s udp2@1.25s: udp2@1.25s"},
		{"", kdcs{"udp1": "silent", "udp2": "silent"}, "udp1@0s tcp1@1s: tcp1@1s"},
		{"", kdcs{"udp1": "too big"}, "udp1@0s tcp1@0s: tcp1@0s"},
		{"", kdcs{"udp1": "dead", "udp2": "garbage", "tcp1": "unavailable"}, "udp1@0s udp2@0s tcp1@0s tcp2@0s: tcp2@0s"},
		{"", all("slow"), "udp1@0s tcp1@1s udp2@1.25s tcp2@2.25s: udp1@8s"},
		{"", all("dead"), "udp1@0s udp2@0s tcp1@0s tcp2@0s: none@0s"},
		{"", all("silent"), "udp1@0s tcp1@1s udp2@1.25s tcp2@2.25s: none@25s"},
		{"request_timeout = 5s", all("slow"), "udp1@0s tcp1@1s udp2@1.25s tcp2@2.25s: none@5s"},
		{"udp_preference_limit = 1", kdcs{"tcp1": "dead", "tcp2": "dead"}, "tcp1@0s tcp2@0s udp1@0s: udp1@0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := scriptedKDCs{conf: parsedConf(t, "[libdefaults]\n"+c.setting), behaviour: c.behaviour}
			if got := s.ask(t.Context()); got != c.want {
				t.Errorf("%s %v: got %q, want %q", c.setting, c.behaviour, got, c.want)
			}
		})
	}
}

func TestASilentKDCIsSkippedOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := scriptedKDCs{behaviour: map[string]string{"udp1": "silent", "tcp1": "silent"}}
		s.ask(t.Context())
		clear(s.behaviour)
		for _, want := range []string{"udp2@0s: udp2@0s", "udp1@0s: udp1@0s"} {
			if got := s.ask(t.Context()); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			<-time.After(preferFor)
		}
	})
}

func TestALostDatagramIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		go func() {
			must(io.ReadFull(server, make([]byte, 3*len("request"))))
			must(server.Write([]byte("reply")))
		}()
		began := time.Now()
		reply, err := exchangeDatagrams(client, []byte("request"), time.Second)
		if took := time.Since(began); string(reply) != "reply" || took != 3*time.Second {
			t.Errorf("got %q, %v after %v, want the reply after 3s", reply, err, took)
		}
	})
}

func TestAKDCIsReachedThroughATrustedProxy(t *testing.T) {
	f := newFakeKDC(t)
	proxy := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request proxyMessage
		if must(asn1.Unmarshal(must(io.ReadAll(r.Body)), &request)); request.Realm != "R" {
			t.Errorf("a request for the realm %q", request.Realm)
		}
		must(w.Write(must(asn1.Marshal(proxyMessage{Frame: framed(f.answer(request.Frame[4:]))}))))
	}))
	defer proxy.Close()
	ca := write(t, t.TempDir()+"/ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})))
	try := func(anchors string) error {
		conf := confWithKDCs(t, "R", proxy.URL+"/KdcProxy\n"+anchors)
		_, err := newClient(t, "kafka/localhost", keytabFile(t, 1), "KRB5_CONFIG", conf).serviceTicket(t.Context(), kafkaService)
		return err
	}
	wantError(t, try(""), "certificate")
	wantError(t, try("http_anchors = FILE:"+ca+".absent"), "check http_anchors")
	if err := try("http_anchors = FILE:" + ca); err != nil {
		t.Error(err)
	}
}
