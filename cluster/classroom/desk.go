package classroom

import (
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of the commands that decide how a template works on the Film page, since level 14.
const (
	kindSetTemplateCapture  cluster.Kind = 519
	kindSetTemplatePurpose  cluster.Kind = 520
	kindSetTemplateSettings cluster.Kind = 521
)

// Limits on these commands, in characters.
const (
	maxTemplatePurpose = 40
	MaxCaptureFailure  = 300
)

// TemplateCapture holds the capture result for one version of a template. It is immutable.
type TemplateCapture struct {
	Version  cluster.Ref `cbor:"1,keyasint"`           // the checksum of the template
	Software string      `cbor:"2,keyasint"`           // identifies the frontend, scripts and nodes of the last attempt
	Data     []byte      `cbor:"3,keyasint,omitempty"` // the compressed prompt and workflow of the last successful attempt
	Failure  string      `cbor:"4,keyasint,omitempty"` // why the last attempt failed
	Since    int64       `cbor:"5,keyasint,omitempty"` // when this version first got Data, in table time
}

// SetTemplateCapture records an attempt, which has either Data or a Failure. A failure keeps the earlier Data of that version.
type SetTemplateCapture struct {
	Name    string          `cbor:"1,keyasint"`
	Capture TemplateCapture `cbor:"2,keyasint"`
}

// SetTemplatePurpose sets what a template is for. An empty Purpose restores the default.
type SetTemplatePurpose struct {
	Name    string `cbor:"1,keyasint"`
	Purpose string `cbor:"2,keyasint,omitempty"`
}

// SetTemplateSettings chooses the fields under More settings, which may be none. Without a Version it restores the default.
type SetTemplateSettings struct {
	Name    string      `cbor:"1,keyasint"`
	Version cluster.Ref `cbor:"2,keyasint,omitempty"`
	Fields  []FormField `cbor:"3,keyasint,omitempty"`
}

// Kind of SetTemplateCapture.
func (SetTemplateCapture) Kind() cluster.Kind { return kindSetTemplateCapture }

// Kind of SetTemplatePurpose.
func (SetTemplatePurpose) Kind() cluster.Kind { return kindSetTemplatePurpose }

// Kind of SetTemplateSettings.
func (SetTemplateSettings) Kind() cluster.Kind { return kindSetTemplateSettings }

func (c *SetTemplateCapture) plan(t *Table, now int64, _ string) (func() any, error) {
	next := c.Capture
	if !next.Version.Valid() || len(next.Software) > maxFieldName || len(next.Data) > MaxData ||
		utf8.RuneCountInString(next.Failure) > MaxCaptureFailure || (len(next.Data) == 0) == (next.Failure == "") {
		return nil, cluster.Errorf(cluster.Invalid, "invalid template capture")
	}
	return t.planListing(c.Name, func(l *Listing) {
		next.Since = 0
		if was := l.Capture; was != nil && was.Version == next.Version {
			if next.Since = was.Since; next.Failure != "" {
				next.Data = was.Data
			}
		}
		if next.Since == 0 && len(next.Data) > 0 {
			next.Since = now
		}
		l.Capture = &next
	})
}

func (c *SetTemplatePurpose) plan(t *Table, _ int64, _ string) (func() any, error) {
	if utf8.RuneCountInString(c.Purpose) > maxTemplatePurpose {
		return nil, cluster.Errorf(cluster.Invalid, "A template's purpose can be up to %d characters long.", maxTemplatePurpose)
	}
	return t.planListing(c.Name, func(l *Listing) { l.Purpose = c.Purpose })
}

func (c *SetTemplateSettings) plan(t *Table, _ int64, _ string) (func() any, error) {
	form := TemplateForm{Fields: c.Fields, Version: c.Version}
	if err := form.check(); err != nil {
		return nil, err
	}
	return t.planListing(c.Name, func(l *Listing) {
		if l.Settings = nil; c.Version != "" {
			l.Settings = &form
		}
	})
}
