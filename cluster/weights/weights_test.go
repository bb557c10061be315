package weights_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/weights"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func samples() map[catalogue.Trouble][][]byte {
	good := weightstest.Upscaler(1)
	four := func(header string) []byte { return weightstest.File(header, []byte("1234")) }
	return map[catalogue.Trouble][][]byte{
		"": {
			good, four(`{"__metadata__":{"a":"b"},"w":{"dtype":"F4","shape":[8],"data_offsets":[0,4]}}`),
			four(fmt.Sprintf("%-123s", `{"w":{"dtype":"F32","shape":[],"data_offsets":[0,4]}}`)), // it begins with {
		},
		catalogue.Empty:   {nil},
		catalogue.Pointer: {[]byte(weightstest.Pointer)},
		catalogue.WebPage: {[]byte("\n<!DOCTYPE html>"), []byte(`{"error":"gated"}`)},
		catalogue.Pickle:  {[]byte("PK\x03\x04 and so on")},
		catalogue.CutOff:  {good[:3], good[:100], good[:len(good)-1]},
		catalogue.Malformed: {
			append(bytes.Clone(good), 0), []byte("Invalid username or password."), make([]byte, 500), four(`[]`), weightstest.File(`{}`, nil),
			four(`{"w":{"dtype":"U8","shape":[3],"data_offsets":[1,4]}}`), four(`{"w":{"dtype":"F32","shape":[4],"data_offsets":[0,4]}}`),
			four(`{"w":{"dtype":"F32","shape":[4611686018427387905],"data_offsets":[0,4]}}`),
		},
	}
}

func check(raw []byte) catalogue.Trouble {
	return weights.Check("a.safetensors", bytes.NewReader(raw), int64(len(raw)))
}

func TestWhatIsNoModelIsNamed(t *testing.T) {
	for want, all := range samples() {
		for _, raw := range all {
			if got := check(raw); got != want {
				t.Errorf("%.80q is %q, want %q", raw, string(got), string(want))
			}
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, all := range samples() {
		for _, raw := range all {
			f.Add(raw)
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if check(raw) == "" && check(raw[:len(raw)-1]) == "" {
			t.Error("it passes with a byte less, too")
		}
	})
}
