// Package avrorpc speaks the protocol between Flume's agents: Avro RPC (Avro 1.11,
// "Protocol Wire Format") in the frames of Avro's transport over Netty. A batch of
// events goes over as one call and is answered by a Status.
package avrorpc

import (
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/flumerpc/calls"
)

// Status is what a source answers.
type Status int

// The answers, by their numbers in the protocol.
const (
	OK Status = iota
	Failed
	Unknown
)

func (s Status) String() string {
	if s < OK || s > Unknown {
		return fmt.Sprintf("status %d", int(s))
	}
	return [...]string{"OK", "FAILED", "UNKNOWN"}[s]
}

// protocol is that of Flume's sources. Others write the same with other names and
// comments, so that its hash differs between versions of Flume.
const protocol = `{"protocol":"AvroSourceProtocol","namespace":"org.apache.flume.source.avro","types":[` +
	`{"type":"enum","name":"Status","symbols":["OK","FAILED","UNKNOWN"]},` +
	`{"type":"record","name":"AvroFlumeEvent","fields":[{"name":"headers","type":{"type":"map","values":"string"}},{"name":"body","type":"bytes"}]}],` +
	`"messages":{"append":{"request":[{"name":"event","type":"AvroFlumeEvent"}],"response":"Status"},` +
	`"appendBatch":{"request":[{"name":"events","type":{"type":"array","items":"AvroFlumeEvent"}}],"response":"Status"}}}`

type hash = [md5.Size]byte

var ours = hash(md5.Sum([]byte(protocol)))

// offer is a HandshakeRequest.
type offer struct {
	ClientHash     hash               `avro:"clientHash"`
	ClientProtocol *string            `avro:"clientProtocol"`
	ServerHash     hash               `avro:"serverHash"`
	Meta           *map[string][]byte `avro:"meta"`
}

// match is a HandshakeResponse.
type match struct {
	Match          string             `avro:"match"`
	ServerProtocol *string            `avro:"serverProtocol"`
	ServerHash     *hash              `avro:"serverHash"`
	Meta           *map[string][]byte `avro:"meta"`
}

// call is what stands before the arguments of a call.
type call struct {
	Meta map[string][]byte `avro:"meta"`
	Name string            `avro:"name"`
}

// answer is what stands before the result of a call.
type answer struct {
	Meta   map[string][]byte `avro:"meta"`
	Failed bool              `avro:"failed"`
}

const (
	md5Field = `{"type":"fixed","name":"MD5","size":16}`
	metaType = `{"type":"map","values":"bytes"}`
)

var (
	offerSchema = avro.MustParse(`{"type":"record","name":"HandshakeRequest","fields":[{"name":"clientHash","type":` + md5Field + `},` +
		`{"name":"clientProtocol","type":["null","string"]},{"name":"serverHash","type":"MD5"},{"name":"meta","type":["null",` + metaType + `]}]}`)
	matchSchema = avro.MustParse(`{"type":"record","name":"HandshakeResponse","fields":[` +
		`{"name":"match","type":{"type":"enum","name":"HandshakeMatch","symbols":["BOTH","CLIENT","NONE"]}},{"name":"serverProtocol","type":["null","string"]},` +
		`{"name":"serverHash","type":["null",` + md5Field + `]},{"name":"meta","type":["null",` + metaType + `]}]}`)
	callSchema   = avro.MustParse(`{"type":"record","name":"Call","fields":[{"name":"meta","type":` + metaType + `},{"name":"name","type":"string"}]}`)
	answerSchema = avro.MustParse(`{"type":"record","name":"Answer","fields":[{"name":"meta","type":` + metaType + `},{"name":"failed","type":"boolean"}]}`)
)

// piecesMax bounds the parts of a message: Java cuts it every 8 KiB.
const piecesMax = 1 << 20

// Head is what stands before a message: int32 serial, int32 number of parts.
type Head struct {
	Serial uint32
	pieces uint32
}

// ReadHead waits for the next message.
func ReadHead(r io.Reader) (Head, error) {
	var b [8]byte
	if n, err := io.ReadFull(r, b[:]); err != nil {
		if n == 0 && errors.Is(err, io.ErrUnexpectedEOF) {
			err = io.EOF // a compressed stream has no end of its own
		}
		return Head{}, err
	}
	h := Head{binary.BigEndian.Uint32(b[:]), binary.BigEndian.Uint32(b[4:])}
	if h.pieces > piecesMax {
		return h, fmt.Errorf("%w: it has %d frames; is this an Avro client?", calls.ErrTooLarge, h.pieces)
	}
	return h, nil
}

// ReadMessage reads the message behind h, its parts joined, and answers its size.
func ReadMessage(r io.Reader, h Head, into calls.Memory, limit int) (size int, err error) {
	for range h.pieces {
		var b [4]byte
		if _, err := io.ReadFull(r, b[:]); err != nil {
			return size, errors.Join(io.ErrUnexpectedEOF, err)
		}
		piece := int64(binary.BigEndian.Uint32(b[:]))
		if int64(size)+piece > int64(limit) {
			return size, fmt.Errorf("%w: more than %d bytes", calls.ErrTooLarge, limit)
		}
		if err := calls.Read(r, into, int(piece)); err != nil {
			return size, err
		}
		size += int(piece)
	}
	return size, nil
}

// frame begins a message of one part in dst; seal completes it.
func frame(dst []byte, serial uint32) []byte {
	return append(binary.BigEndian.AppendUint32(dst[:0], serial), 0, 0, 0, 1, 0, 0, 0, 0)
}

func seal(message []byte) []byte {
	binary.BigEndian.PutUint32(message[8:], uint32(len(message)-12))
	return message
}

// aMoment is the timeout for writing a response.
const aMoment = time.Minute
