package comfyorgmock

import (
	"bytes"
	"cmp"
	"encoding/json"
	"image"
	"image/color"
	"image/png"
	"net/http"
	"strconv"
	"strings"
)

// geminiPrices holds the dollars per image, by model and size.
var geminiPrices = map[string]map[string]float64{
	"gemini-2.5-flash-image": {"1K": 0.039},
	"gemini-3.1-flash-image": {"1K": 0.0835, "2K": 0.1217, "4K": 0.1848},
	"gemini-3-pro-image":     {"1K": 0.1608, "2K": 0.1608, "4K": 0.288},
}

// generateImage answers with an image of 320 by 320, which is large enough for Kling's start frame.
func (m *Mock) generateImage(w http.ResponseWriter, r *http.Request) {
	var req struct {
		Contents         []struct{ Parts []struct{ Text string } }
		GenerationConfig struct{ ImageConfig struct{ ImageSize string } }
	}
	err := json.NewDecoder(r.Body).Decode(&req)
	model := r.PathValue("model")
	price := geminiPrices[model][cmp.Or(req.GenerationConfig.ImageConfig.ImageSize, "1K")]
	if err != nil || price == 0 || len(req.Contents) == 0 || len(req.Contents[0].Parts) == 0 {
		badRequest(w, "unsupported model, size or contents")
		return
	}
	_, t := m.accept(w, r, Charge{Model: model, Prompt: req.Contents[0].Parts[0].Text, Dollars: price}, 0)
	if t == nil {
		return
	}
	if t.refused {
		reply(w, http.StatusOK, object{"promptFeedback": object{"blockReason": "PROHIBITED_CONTENT", "blockReasonMessage": "The prompt is not allowed."}})
		return
	}
	select {
	case <-t.ready:
	case <-r.Context().Done():
		return
	}
	if strings.Contains(t.Prompt, ReplyEmpty) {
		reply(w, http.StatusOK, object{"candidates": []object{}})
		return
	}
	var still bytes.Buffer
	if err := png.Encode(&still, image.NewPaletted(image.Rect(0, 0, 320, 320), color.Palette{t.Colour})); err != nil {
		m.t.Error(err)
	}
	m.markFetched(t)
	w.Header().Set("X-Comfy-Credits-Used", strconv.FormatFloat(t.Credits, 'f', 2, 64))
	part := object{"inlineData": object{"mimeType": "image/png", "data": still.Bytes()}}
	reply(w, http.StatusOK, object{"candidates": []object{{"content": object{"role": "model", "parts": []object{part}}}}})
}
