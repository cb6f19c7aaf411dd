package kerberos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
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

const maxRealmHops = 8

// kdc performs the AS and TGS exchanges of RFC 4120 with gokrb5's messages. gokrb5's
// client is not used: it takes no context and reduces the KDC's error codes to text.
type kdc struct {
	conf      krb5Conf
	transport *transport
	now       func() time.Time
}

func (k kdc) request(msgType int, server Principal, enctypes []int32) messages.KDCReqFields {
	var nonce [4]byte
	_, _ = rand.Read(nonce[:]) // never fails
	return messages.KDCReqFields{PVNO: iana.PVNO, MsgType: msgType, ReqBody: messages.KDCReqBody{
		KDCOptions: types.NewKrbFlags(),
		Realm:      server.Realm,
		SName:      server.wire(),
		Till:       k.now().UTC().Add(k.conf.duration("ticket_lifetime", 24*time.Hour)),
		Nonce:      int(binary.BigEndian.Uint32(nonce[:]) >> 1),
		EType:      enctypes,
	}}
}

// login gets a ticket-granting ticket with keys, which are ordered newest first.
func (k kdc) login(ctx context.Context, client Principal, keys []longTermKey) (*ticket, error) {
	allowed, err := k.conf.enctypes("default_tkt_enctypes")
	if err != nil {
		return nil, err
	}
	enctypes := slices.DeleteFunc(slices.Clone(allowed), func(id int32) bool { return keyOfType(keys, id) == nil })
	if len(enctypes) == 0 {
		return nil, fmt.Errorf("the keytab has no key of a supported encryption type that %s allows; compare them with klist -ke", k.conf.source)
	}
	// The KDC encrypts its reply with the first type it has a key of. The session key may be of any.
	others := slices.DeleteFunc(allowed, func(id int32) bool { return slices.Contains(enctypes, id) })
	request := messages.ASReq{KDCReqFields: k.request(msgtype.KRB_AS_REQ, tgsOf(client.Realm, client.Realm), slices.Concat(enctypes, others))}
	request.ReqBody.CName = client.wire()

	encoded, err := k.send(ctx, client.Realm, &request)
	if refusal, ok := errors.AsType[*kdcError](err); ok && refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		if request.PAData, err = k.preauthenticate(keyOfType(keys, preauthType(refusal, enctypes))); err == nil {
			encoded, err = k.send(ctx, client.Realm, &request)
		}
	}
	if err != nil {
		return nil, err
	}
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
		t, err := ticketOf(reply.KDCRepFields, plain, request.ReqBody)
		// Without preauthentication the KDC has not seen our clock, but services will.
		if err == nil && k.now().Sub(t.start).Abs() > k.conf.duration("clockskew", 5*time.Minute) {
			return nil, errors.New(skewText(t.start))
		}
		return t, err
	}
	return nil, errWrongKey
}

func (k kdc) send(ctx context.Context, realm string, request interface{ Marshal() ([]byte, error) }) ([]byte, error) {
	encoded, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	return k.transport.send(ctx, k.conf, realm, encoded)
}

func keyOfType(keys []longTermKey, enctype int32) *longTermKey {
	if i := slices.IndexFunc(keys, func(k longTermKey) bool { return k.KeyType == enctype }); i >= 0 {
		return &keys[i]
	}
	return nil
}

// preauthType picks the first encryption type of the KDC's hint that is among ours.
func preauthType(refusal *kdcError, ours []int32) int32 {
	var hints types.PADataSequence
	_ = hints.Unmarshal(refusal.EData) // the hint is optional
	for _, hint := range hints {
		entries, _ := hint.GetETypeInfo2()
		for _, entry := range entries {
			if slices.Contains(ours, entry.EType) {
				return entry.EType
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
		start: part.StartTime, end: part.EndTime, renewUntil: part.RenewTill,
	}
	if t.start.IsZero() {
		t.start = part.AuthTime
	}
	return t, t.check()
}

// serviceTicket gets a ticket for service, crossing realms as [capaths] or the KDCs direct.
// If the service has no realm, the client's KDC is asked for a referral.
func (k kdc) serviceTicket(ctx context.Context, tgt *ticket, service Principal) (*ticket, error) {
	for range maxRealmHops {
		realm := tgt.server.Instance
		want := Principal{Name: service.Name, Instance: service.Instance, Realm: realm}
		if service.Realm != "" && service.Realm != realm {
			want = tgsOf(k.conf.nextRealm(tgt.client.Realm, realm, service.Realm), realm)
		}
		t, err := k.exchange(ctx, tgt, want, flags.Canonicalize)
		if err != nil && want.Name == tgsName {
			return nil, fmt.Errorf("cross-realm ticket %s: %w", want, err)
		}
		if err != nil || t.server.Name != tgsName {
			return t, err
		}
		tgt = t
	}
	return nil, fmt.Errorf("more than %d referrals between realms; check [capaths] and [domain_realm] in %s", maxRealmHops, k.conf.source)
}

func (k kdc) renew(ctx context.Context, tgt *ticket) (*ticket, error) {
	return k.exchange(ctx, tgt, tgt.server, flags.Renew, flags.Renewable)
}

// exchange is one TGS exchange.
func (k kdc) exchange(ctx context.Context, tgt *ticket, server Principal, options ...int) (*ticket, error) {
	enctypes, err := k.conf.enctypes("default_tgs_enctypes")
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
	encoded, err := k.send(ctx, server.Realm, &request)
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
	return ticketOf(reply.KDCRepFields, plain, request.ReqBody)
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
