package inventory

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// NodePack is what one pack of custom nodes brings for pages: scripts, which run in
// every participant's, and what these load.
type NodePack struct {
	Scripts []string          `json:"scripts"` // as a server lists them
	Files   map[string][]byte `json:"files"`   // by decoded path
}

// maxPack bounds a pack as it is kept, in bytes.
const maxPack = 32 << 20

// Packs are those of a description, by name.
func (d *Description) Packs() map[string]*NodePack {
	out := map[string]*NodePack{}
	for _, at := range slices.Sorted(maps.Keys(d.Web)) { // two spellings of a path: always the same one counts
		decoded, err := url.PathUnescape(at)
		name := PackOf(decoded)
		if err != nil || name == "" {
			continue
		}
		if out[name] == nil {
			out[name] = &NodePack{Scripts: []string{}, Files: map[string][]byte{}}
		}
		out[name].Files[decoded] = d.Web[at].Body
	}
	d.addStaticFiles(out)
	listed := map[string]bool{}
	for _, at := range d.Extensions {
		decoded, err := url.PathUnescape(at)
		p := out[PackOf(decoded)]
		if err != nil || p == nil || listed[decoded] || p.Files[decoded] == nil {
			continue
		}
		listed[decoded] = true
		p.Scripts = append(p.Scripts, at)
	}
	for _, p := range out {
		slices.Sort(p.Scripts)
	}
	return out
}

// staticPrefix begins the keys of Web that hold files from outside a pack's web folder. Earlier
// releases ignore those keys.
const staticPrefix = "/static/"

// StaticKey returns the key in Web for a file that a pack imports from outside its web folder.
// at is the file's decoded URL path.
func StaticKey(pack, at string) string {
	return (&url.URL{Path: staticPrefix + pack + at}).EscapedPath()
}

// addStaticFiles gives each pack the files that it imports from outside its web folder. The
// description is untrusted, so every path is checked.
func (d *Description) addStaticFiles(packs map[string]*NodePack) {
	for _, key := range slices.Sorted(maps.Keys(d.Web)) {
		decoded, err := url.PathUnescape(key)
		rest, isStatic := strings.CutPrefix(decoded, staticPrefix)
		if err != nil || !isStatic {
			continue
		}
		name, at, _ := strings.Cut(rest, "/")
		if p := packs[name]; p != nil && StaticFolder("/"+at) != "" {
			p.Files["/"+at] = d.Web[key].Body
		}
	}
}

// StaticFiles returns the pack's files outside its web folder, by top-level folder and path.
func (p *NodePack) StaticFiles() map[string]map[string][]byte {
	out := map[string]map[string][]byte{}
	for at, body := range p.Files {
		folder := StaticFolder(at)
		if folder == "" {
			continue
		}
		if out[folder] == nil {
			out[folder] = map[string][]byte{}
		}
		out[folder][at] = body
	}
	return out
}

// PackOf is the pack's folder of a decoded path below /extensions/, "" for the
// page's own files and for what no folder is called.
func PackOf(at string) string {
	rest, ok := strings.CutPrefix(at, "/extensions/")
	name, _, more := strings.Cut(rest, "/")
	if !ok || !more || name == "core" || len(name) > maxPackName || !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return ""
	}
	return name
}

// maxPackName is as long as a file's name can be nearly anywhere.
const maxPackName = 200

// Encode writes the pack. The same files give the same bytes, in every build.
func (p *NodePack) Encode() (raw []byte, digest string, err error) {
	if raw, err = json.Marshal(p); err != nil {
		return nil, "", fmt.Errorf("could not encode the node pack: %w", err)
	}
	sum := sha256.Sum256(raw)
	return raw, hex.EncodeToString(sum[:]), nil
}

// ReadNodePack reads what Encode wrote.
func ReadNodePack(r io.Reader) (*NodePack, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxPack+1))
	if err != nil {
		return nil, fmt.Errorf("invalid node pack data: %w", err)
	}
	if len(raw) > maxPack {
		return nil, fmt.Errorf("invalid node pack data: %w", rawjson.ErrTooLarge)
	}
	p := &NodePack{}
	if err := json.Unmarshal(raw, p); err != nil {
		return nil, fmt.Errorf("invalid node pack data: %w: %w", rawjson.ErrMalformed, err)
	}
	return p, nil
}
