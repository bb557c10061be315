// Package delta answers a repeated request with a patch to the JSON that the client already has. It compares finished
// responses, so a patch covers every field, and contains nothing that the whole response would not.
package delta

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	maxCacheBytes = 4 << 20
	fieldBytes    = 128 // the memory of a field's summary, without its name
)

// Encoder remembers the digests of recent responses.
type Encoder struct{ sent *cache.Cache[key, summary] }

type key struct {
	user    cluster.User
	version string
}

// New returns an Encoder that remembers nothing yet.
func New() *Encoder { return &Encoder{cache.New[key, summary](maxCacheBytes)} }

// Handler adds the parameter delta=VERSION to a JSON route. If the version is empty or unknown, the patch has everything.
func (e *Encoder) Handler(next func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		if !c.QueryArgs().Has("delta") {
			next(c)
			return
		}
		encodings := string(c.Request.Header.Peek(fasthttp.HeaderAcceptEncoding))
		c.Request.Header.Del(fasthttp.HeaderAcceptEncoding)
		next(c)
		c.Request.Header.Set(fasthttp.HeaderAcceptEncoding, encodings)
		if c.Response.StatusCode() != fasthttp.StatusOK || !bytes.HasPrefix(c.Response.Header.ContentType(), []byte("application/json")) {
			return
		}
		body, err := e.encode(key{c.User, string(c.QueryArgs().Peek("delta"))}, c.Response.Body())
		if err != nil {
			c.Fail(fmt.Errorf("compare responses: %w", err))
			return
		}
		c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
		c.Compressed(body)
	}
}

func (e *Encoder) encode(base key, body []byte) ([]byte, error) {
	old, _ := e.sent.Get(base)
	changes, current, err := diff(old, body)
	if err != nil {
		return nil, err
	}
	version := hex.EncodeToString(current.digest[:])
	e.sent.Put(key{base.user, version}, current, current.bytes)
	return json.Marshal(map[string]any{"version": version, "patch": changes})
}

type digest [8]byte

func digestOf(raw []byte) digest {
	sum := sha256.Sum256(raw)
	return digest(sum[:])
}

// summary describes a JSON value without its contents.
type summary struct {
	digest digest
	fields map[string]summary // of an object
	items  []digest           // of an array
	bytes  int
}

// patch turns one JSON value into another. The zero patch changes nothing.
type patch struct {
	Value   json.RawMessage  `json:"value,omitempty"`
	Fields  map[string]patch `json:"fields,omitempty"`
	Removed []string         `json:"removed,omitempty"`
	Items   []patch          `json:"items,omitzero"` // each has Value or Copy
	Copy    [2]int           `json:"copy,omitzero"`  // a range of the old array, without its end
}

func diff(old summary, raw []byte) (p patch, current summary, err error) {
	current.digest = digestOf(raw)
	switch {
	case current.digest == old.digest:
		return patch{}, old, nil
	case bytes.HasPrefix(raw, []byte("{")):
		p, err = current.diffObject(old, raw)
	case bytes.HasPrefix(raw, []byte("[")):
		p, err = current.diffArray(old, raw)
	}
	if (old.fields == nil || current.fields == nil) && (old.items == nil || current.items == nil) {
		p = patch{Value: raw}
	}
	return p, current, err
}

func (s *summary) diffObject(old summary, raw []byte) (p patch, _ error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return p, err
	}
	p.Fields, s.fields = map[string]patch{}, map[string]summary{}
	for name, value := range fields {
		change, field, err := diff(old.fields[name], value)
		if err != nil {
			return p, err
		}
		s.fields[name] = field
		s.bytes += fieldBytes + len(name) + field.bytes
		if field.digest != old.fields[name].digest {
			p.Fields[name] = change
		}
	}
	for name := range old.fields {
		if fields[name] == nil {
			p.Removed = append(p.Removed, name)
		}
	}
	return p, nil
}

func (s *summary) diffArray(old summary, raw []byte) (p patch, _ error) {
	var items []json.RawMessage
	if err := json.Unmarshal(raw, &items); err != nil {
		return p, err
	}
	positions := make(map[digest]int, len(old.items))
	for i, item := range old.items {
		positions[item] = i
	}
	p.Items, s.items, s.bytes = []patch{}, make([]digest, len(items)), len(items)*len(digest{})
	for i, item := range items {
		s.items[i] = digestOf(item)
		at, known := positions[s.items[i]]
		switch last := len(p.Items) - 1; {
		case !known:
			p.Items = append(p.Items, patch{Value: item})
		case last >= 0 && p.Items[last].Value == nil && p.Items[last].Copy[1] == at:
			p.Items[last].Copy[1]++
		default:
			p.Items = append(p.Items, patch{Copy: [2]int{at, at + 1}})
		}
	}
	return p, nil
}
