package inventory

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Bounds of a description. It comes from a machine that runs participants' code and
// is read by every gateway. A ComfyUI 0.29 as it comes is a hundredth of each.
const (
	MaxDescription = 16 << 20 // bytes as it travels
	maxDescribed   = 48 << 20
	maxNested      = 64        // levels
	maxMembers     = 600_000   // of all objects in it
	maxValues      = 2_000_000 // of all lists and objects
	maxClasses     = 12_000
	maxInputs      = 100_000 // of all classes
	maxChoices     = 50_000  // of one list
	maxFolders     = 500     // of models
	maxPageFiles   = 2_000   // of custom nodes, and likewise pictures of models
)

// Description is what one ComfyUI says of itself, within the bounds.
type Description struct {
	*Capabilities                      // without its ObjectInfo:
	Info          *workflow.ObjectInfo // holds the same bytes
	// Forms are what some machines have under the name of a core class beside the one that was
	// agreed on: what one of their ComfyUIs runs is not to be refused.
	Forms map[string][]*workflow.Class
}

// Encode packs the document. Equal capabilities give equal bytes. One that nobody
// would read is ErrTooLarge.
func (c *Capabilities) Encode() ([]byte, error) {
	raw, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("could not encode the capability data: %w", err)
	}
	if err := bounded(raw); err != nil {
		return nil, err
	}
	var buf bytes.Buffer
	w := gzip.NewWriter(&buf) // no name and no time in the header
	if _, err := w.Write(raw); err != nil {
		return nil, fmt.Errorf("could not compress the capability data: %w", err)
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("could not compress the capability data: %w", err)
	}
	if buf.Len() > MaxDescription {
		return nil, fmt.Errorf("%w: over %d MB compressed", rawjson.ErrTooLarge, MaxDescription>>20)
	}
	return buf.Bytes(), nil
}

// Lean is the document without what only makes pages richer.
func (c *Capabilities) Lean() *Capabilities {
	out := *c
	out.Extensions, out.Web, out.Previews, out.Metadata, out.Subgraphs = nil, nil, nil, nil, nil
	return &out
}

// DecodeCapabilities unpacks what Encode wrote. What is wrong with the document
// itself, and will be the next time, is ErrTooLarge or ErrMalformed.
func DecodeCapabilities(r io.Reader) (*Capabilities, error) {
	packed, err := io.ReadAll(io.LimitReader(r, MaxDescription+1))
	if err != nil {
		return nil, fmt.Errorf("could not read the capability data: %w", err)
	}
	if len(packed) > MaxDescription {
		return nil, fmt.Errorf("%w: over %d MB compressed", rawjson.ErrTooLarge, MaxDescription>>20)
	}
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", rawjson.ErrMalformed, err)
	}
	raw, err := io.ReadAll(io.LimitReader(z, maxDescribed+1))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", rawjson.ErrMalformed, err)
	}
	if err := bounded(raw); err != nil {
		return nil, err
	}
	c := &Capabilities{}
	if err := json.Unmarshal(raw, c); err != nil {
		return nil, fmt.Errorf("%w: %w", rawjson.ErrMalformed, err)
	}
	return c, nil
}

// ReadDescription unpacks and reads what a machine says of a ComfyUI.
func ReadDescription(r io.Reader) (*Description, error) {
	c, err := DecodeCapabilities(r)
	if err != nil {
		return nil, err
	}
	info, err := workflow.ParseObjectInfo(c.ObjectInfo)
	if err != nil {
		return nil, err
	}
	d := &Description{Capabilities: c, Info: info}
	c.ObjectInfo = nil
	if err := d.check(); err != nil {
		return nil, err
	}
	// The machine has left out what is one person's. It may be older, or lie.
	d.Info = c.Sift(info, func(_, name string) bool { return private.Named(name) })
	return d, nil
}

// Unfit reports whether a description could not be read for its own sake: asking
// for it again is no use.
func Unfit(err error) bool {
	return errors.Is(err, rawjson.ErrTooLarge) || errors.Is(err, rawjson.ErrMalformed)
}

// check looks at the numbers of what is in it.
func (d *Description) check() error {
	inputs, choices := 0, 0
	for _, name := range d.Info.Names() {
		class, _ := d.Info.Class(name)
		for _, in := range class.AllInputs() {
			inputs++
			choices = max(choices, len(in.Options))
		}
	}
	for _, names := range d.Models {
		choices = max(choices, len(names))
	}
	for _, n := range []struct {
		what      string
		have, may int
	}{
		{"node types", d.Info.Len(), maxClasses},
		{"node inputs", inputs, maxInputs},
		{"options in one list", max(choices, len(d.Embeddings)), maxChoices},
		{"model folders", max(len(d.Models), len(d.ExperimentModels)), maxFolders},
		{"frontend files", max(len(d.Web), len(d.Extensions), len(d.Previews), len(d.Metadata), len(d.Subgraphs)), maxPageFiles},
	} {
		if n.have > n.may {
			return fmt.Errorf("%w: %d %s (the limit is %d)", rawjson.ErrTooLarge, n.have, n.what, n.may)
		}
	}
	return nil
}

// bounded refuses a document that would take much memory to take apart.
func bounded(raw []byte) error {
	if len(raw) > maxDescribed {
		return fmt.Errorf("%w: over %d MB", rawjson.ErrTooLarge, maxDescribed>>20)
	}
	levels, members, values := rawjson.Size(raw)
	if levels > maxNested || members > maxMembers || values > maxValues {
		return fmt.Errorf("%w (nesting depth %d, %d object keys, %d values)", rawjson.ErrTooLarge, levels, members, values)
	}
	return nil
}
