package media

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const pngHeaderEnd = len(mediafile.PNGSignature) + 25 // behind IHDR, the first chunk

// pngTexts returns the text chunks of a picture, whole: the workflow that made
// it stands there. A picture that is no PNG has none.
func (m *Store) pngTexts(c *web.Call, ref cluster.Ref) ([]mediafile.PNGText, error) {
	f, err := m.cfg.Blobs.Open(c, ref)
	if err != nil {
		return nil, err
	}
	texts, err := mediafile.PNGTexts(f, f.Size())
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("could not read the image: %w", err)
	}
	return texts, nil
}

// Texts are those that a picture carries, by their keys: ComfyUI writes its prompt and its
// workflow there.
func (m *Store) Texts(c *web.Call, f files.File) (map[string]string, error) {
	texts, err := m.pngTexts(c, f.Ref)
	out := map[string]string{}
	for _, chunk := range texts {
		if key, text, ok := chunk.Plain(); ok {
			out[key] = text
		}
	}
	return out, err
}

// withTexts puts text chunks into a PNG that was just encoded.
func withTexts(picture []byte, texts []mediafile.PNGText) []byte {
	if len(texts) == 0 {
		return picture
	}
	parts := [][]byte{picture[:pngHeaderEnd]}
	for _, chunk := range texts {
		parts = append(parts, chunk)
	}
	return bytes.Join(append(parts, picture[pngHeaderEnd:]), nil)
}
