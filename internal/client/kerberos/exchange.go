package kerberos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// kdc performs the AS and TGS exchanges of RFC 4120 with gokrb5's messages. gokrb5's
// client is not used: it takes no context and reduces the KDC's error codes to text.
type kdc struct {
	conf      krb5Conf
	transport *transport
	now       func() time.Time
	asked     *atomic.Value // the realm of the last request, for errors
}

func (k kdc) request(msgType int, server Principal, enctypes []int32) messages.KDCReqFields {
	var nonce [4]byte
	_, _ = rand.Read(nonce[:]) // never fails
	return messages.KDCReqFields{PVNO: iana.PVNO, MsgType: msgType, ReqBody: messages.KDCReqBody{
		KDCOptions: types.NewKrbFlags(),
		Realm:      server.Realm,
		SName:      server.wireAsServer(),
		Till:       k.now().UTC().Add(k.conf.duration("ticket_lifetime", 24*time.Hour)),
		Nonce:      int(binary.BigEndian.Uint32(nonce[:]) >> 1),
		EType:      enctypes,
	}}
}

// login gets a ticket-granting ticket with keys, which are ordered newest first. If a replica
// refuses, the primary KDC decides: the replica may not have a new key or principal yet.
func (k kdc) login(ctx context.Context, client Principal, keys []longTermKey) (*ticket, error) {
	hosts, err := k.conf.kdcs(ctx, client.Realm)
	if err != nil {
		return nil, err
	}
	t, from, err := k.loginAt(ctx, hosts, client, keys)
	if !refused(err) && !errors.Is(err, errWrongKey) {
		return t, err
	}
	primaries := k.conf.primaryKDCs(ctx, client.Realm)
	if len(primaries) == 0 || from.among(ctx, primaries) {
		return nil, err
	}
	t, _, primaryErr := k.loginAt(ctx, primaries, client, keys)
	switch {
	case primaryErr == nil:
		return t, nil
	case errors.Is(err, errKeyRejected) && errors.Is(primaryErr, errKeyRejected):
		return nil, fmt.Errorf("%w; %w", err, errRejectedTwice)
	case Unreachable(primaryErr), primaryErr.Error() == err.Error():
		return nil, err
	}
	return nil, fmt.Errorf("%w; at the primary KDC: %w", err, primaryErr)
}

// loginAt is one AS exchange with any of hosts. It also returns which has answered.
func (k kdc) loginAt(ctx context.Context, hosts []string, client Principal, keys []longTermKey) (t *ticket, from endpoint, err error) {
	allowed, err := k.conf.enctypes("default_tkt_enctypes")
	if err != nil {
		return nil, from, err
	}
	// A type that only an older version has would make the KDC expect a key that we lack.
	enctypes := typesOf(newestVersion(keys), allowed)
	if len(enctypes) == 0 {
		enctypes = typesOf(keys, allowed)
	}
	if len(enctypes) == 0 {
		return nil, from, fmt.Errorf("the keytab has no key of a supported encryption type that %s allows; compare them with klist -ke", k.conf.source)
	}
	// The KDC encrypts its reply with the first type it has a key of. The session key may be of any.
	others := slices.DeleteFunc(allowed, func(id int32) bool { return slices.Contains(enctypes, id) })
	request := messages.ASReq{KDCReqFields: k.request(msgtype.KRB_AS_REQ, tgsOf(client.Realm, client.Realm), slices.Concat(enctypes, others))}
	request.ReqBody.CName = client.wire()
	if k.conf.flag("canonicalize", false) {
		types.SetFlag(&request.ReqBody.KDCOptions, flags.Canonicalize)
	}

	encoded, from, err := k.send(ctx, client.Realm, hosts, &request)
	if refusal, ok := errors.AsType[*kdcError](err); ok && refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		enctype := preauthType(refusal, slices.Concat(enctypes, typesOf(keys, others)))
		if request.PAData, err = k.preauthenticate(keyOfType(keys, enctype)); err == nil {
			encoded, from, err = k.send(ctx, client.Realm, hosts, &request)
		}
	}
	if err == nil {
		t, err = k.openLoginReply(encoded, request.ReqBody, keys)
	}
	return t, from, err
}

func (k kdc) openLoginReply(encoded []byte, request messages.KDCReqBody, keys []longTermKey) (*ticket, error) {
	var reply messages.ASRep
	if err := reply.Unmarshal(encoded); err != nil {
		return nil, fmt.Errorf("malformed reply from the KDC: %w", err)
	}
	for _, key := range keys {
		if key.KeyType != reply.EncPart.EType {
			continue
		}
		plain, err := decrypt(key.EncryptionKey, keyusage.AS_REP_ENCPART, reply.EncPart.Cipher)
		if err != nil {
			continue
		}
		t, err := ticketOf(reply.KDCRepFields, plain, request)
		if err == nil {
			err = checkLoginNames(t, request)
		}
		// Without preauthentication the KDC has not seen our clock, but services will.
		if err == nil && k.now().Sub(t.start).Abs() > k.conf.duration("clockskew", 5*time.Minute) {
			return nil, errors.New(skewText(t.start))
		}
		return t, err
	}
	return nil, errWrongKey
}

func (k kdc) send(ctx context.Context, realm string, hosts []string, request interface{ Marshal() ([]byte, error) }) ([]byte, endpoint, error) {
	encoded, err := request.Marshal()
	if err != nil {
		return nil, endpoint{}, err
	}
	return k.transport.send(ctx, kdcRequest{conf: k.conf, realm: realm, hosts: hosts, message: encoded})
}

// typesOf returns those of enctypes that keys have.
func typesOf(keys []longTermKey, enctypes []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(enctypes), func(id int32) bool { return keyOfType(keys, id) == nil })
}

func keyOfType(keys []longTermKey, enctype int32) *longTermKey {
	if i := slices.IndexFunc(keys, func(k longTermKey) bool { return k.KeyType == enctype }); i >= 0 {
		return &keys[i]
	}
	return nil
}

// preauthType picks the first of our encryption types that is in the KDC's hint.
func preauthType(refusal *kdcError, ours []int32) int32 {
	var hints types.PADataSequence
	_ = hints.Unmarshal(refusal.EData) // the hint is optional
	for _, hint := range hints {
		entries, _ := hint.GetETypeInfo2()
		for _, enctype := range ours {
			if slices.ContainsFunc(entries, func(e types.ETypeInfo2Entry) bool { return e.EType == enctype }) {
				return enctype
			}
		}
	}
	return ours[0]
}

func (k kdc) preauthenticate(key *longTermKey) (types.PADataSequence, error) {
	now := k.now().UTC()
	stamp, err := asn1.Marshal(types.PAEncTSEnc{PATimestamp: now, PAUSec: now.Nanosecond() / 1000})
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(stamp, key.EncryptionKey, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return nil, err
	}
	value, err := encrypted.Marshal()
	return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}}, err
}

// ticketOf checks that the decrypted part of a reply answers the request.
func ticketOf(reply messages.KDCRepFields, plain []byte, request messages.KDCReqBody) (*ticket, error) {
	var part messages.EncKDCRepPart
	if err := part.Unmarshal(plain); err != nil {
		return nil, fmt.Errorf("malformed reply from the KDC: %w", err)
	}
	if part.Nonce != request.Nonce {
		return nil, errors.New("the KDC's reply belongs to another request")
	}
	t := &ticket{
		client: principalOf(reply.CName.NameString, reply.CRealm),
		server: principalOf(part.SName.NameString, part.SRealm),
		wire:   reply.Ticket, key: part.Key,
		start: part.StartTime, end: part.EndTime, renewUntil: part.RenewTill, authTime: part.AuthTime,
	}
	copy(t.flags[:], part.Flags.Bytes)
	if outside := principalOf(t.wire.SName.NameString, t.wire.Realm); outside != t.server {
		return nil, fmt.Errorf("the KDC's reply is for %.200q, but holds a ticket for %.200q", t.server, outside)
	}
	if t.start.IsZero() {
		t.start = part.AuthTime
	}
	return t, t.check()
}

// checkLoginNames compares the names of an AS reply with the request's (RFC 4120, section 3.1.5).
func checkLoginNames(t *ticket, request messages.KDCReqBody) error {
	client := principalOf(request.CName.NameString, request.Realm)
	if types.IsFlagSet(&request.KDCOptions, flags.Canonicalize) && strings.EqualFold(t.client.Realm, client.Realm) {
		client = t.client // we have asked for the name behind an alias
	}
	return checkNames(t, client, tgsOf(client.Realm, client.Realm), false)
}

// checkNames fails unless t is the client's ticket for server or, if a referral is allowed,
// leads from the server's realm to another.
func checkNames(t *ticket, client, server Principal, mayRefer bool) error {
	referral := t.server.Name == tgsName && t.server.Realm == server.Realm && t.server.Instance != server.Realm
	switch {
	case t.client != client:
		return fmt.Errorf("the KDC's reply is for the client %.200q, not for %s; spell the principal as the KDC does", t.client, client)
	case t.server == server, mayRefer && referral:
		return nil
	}
	return fmt.Errorf("%w: %.200q, not %s", errOtherServer, t.server, server)
}

// renew asks to keep the ticket's flags, which other users of the cache may need.
func (k kdc) renew(ctx context.Context, tgt *ticket) (*ticket, error) {
	options := []int{flags.Renew, flags.Renewable}
	for _, flag := range []int{flags.Forwardable, flags.Proxiable} {
		if tgt.hasFlag(flag) {
			options = append(options, flag)
		}
	}
	return k.exchange(ctx, tgt, tgt.server, options...)
}

// exchange is one TGS exchange.
func (k kdc) exchange(ctx context.Context, tgt *ticket, server Principal, options ...int) (*ticket, error) {
	enctypes, err := k.conf.enctypes("default_tgs_enctypes")
	if err != nil {
		return nil, err
	}
	k.asked.Store(server.Realm)
	hosts, err := k.conf.kdcs(ctx, server.Realm)
	if err != nil {
		return nil, err
	}
	request := messages.TGSReq{KDCReqFields: k.request(msgtype.KRB_TGS_REQ, server, enctypes)}
	types.SetFlags(&request.ReqBody.KDCOptions, options)
	if slices.Contains(options, flags.Renew) {
		request.ReqBody.RTime = tgt.renewUntil.UTC()
	}
	proof, err := k.proof(tgt, request.ReqBody)
	if err != nil {
		return nil, err
	}
	request.PAData = types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: proof}}
	encoded, _, err := k.send(ctx, server.Realm, hosts, &request)
	if refusal, ok := errors.AsType[*kdcError](err); ok && refusal.rejectsTicket() && server != tgt.server {
		tgt.revoked.Store(true) // its users log in again; a failed renewal leaves it to expire
	}
	if err != nil {
		return nil, err
	}
	var reply messages.TGSRep
	if err := reply.Unmarshal(encoded); err != nil {
		return nil, fmt.Errorf("malformed reply from the KDC: %w", err)
	}
	plain, err := decrypt(tgt.key, keyusage.TGS_REP_ENCPART_SESSION_KEY, reply.EncPart.Cipher)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt the KDC's reply: %w", err)
	}
	t, err := ticketOf(reply.KDCRepFields, plain, request.ReqBody)
	if err != nil {
		return nil, err
	}
	crossRealm := server.Name == tgsName && server.Instance != server.Realm
	return t, checkNames(t, tgt.client, server, crossRealm || slices.Contains(options, flags.Canonicalize))
}

// proof is the AP-REQ that authenticates the body of a TGS request.
func (k kdc) proof(tgt *ticket, body messages.KDCReqBody) ([]byte, error) {
	encoded, err := body.Marshal()
	if err != nil {
		return nil, err
	}
	etype, err := crypto.GetEtype(tgt.key.KeyType)
	if err != nil {
		return nil, err
	}
	auth, err := tgt.authenticator(k.now())
	if err != nil {
		return nil, err
	}
	auth.Cksum.CksumType = etype.GetHashID()
	if auth.Cksum.Checksum, err = etype.GetChecksumHash(tgt.key.KeyValue, encoded, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM); err != nil {
		return nil, err
	}
	request, err := messages.NewAPReq(tgt.wire, tgt.key, auth)
	if err != nil {
		return nil, err
	}
	return request.Marshal()
}
