package templates

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Title returns the instructor's title for a template, or else DefaultTitle.
func Title(listings []classroom.Listing, name string) string {
	for _, l := range listings {
		if l.Name == name && l.Title != "" {
			return l.Title
		}
	}
	return DefaultTitle(name)
}

// Thumbnail returns the image rendered from exactly this content, or "" if there is none. An edited
// template therefore loses its thumbnail, and a renamed one keeps it.
func (t *Template) Thumbnail(listings []classroom.Listing, name string) (image cluster.Ref) {
	for _, l := range listings {
		if l.Version == t.version && (image == "" || l.Name == name) {
			image = l.Thumbnail
		}
	}
	return image
}

// Version returns the checksum of the template's content.
func (t *Template) Version() cluster.Ref { return t.version }

// Checksum returns the Version of a template with this content.
func Checksum(source []byte) cluster.Ref {
	sum := sha256.Sum256(source)
	return cluster.Ref(hex.EncodeToString(sum[:]))
}

// spellings are the words that capitalising the first letter gets wrong.
var spellings = map[string]string{
	"flux1": "FLUX.1", "flux2": "FLUX.2", "ltx": "LTX", "ltx2": "LTX-2", "ltxv": "LTXV", "sd": "SD", "sd15": "SD 1.5", "sd3": "SD3", "sdxl": "SDXL",
	"lora": "LoRA", "controlnet": "ControlNet", "vae": "VAE", "gguf": "GGUF", "api": "API", "hd": "HD",
	"t2i": "Text to Image", "i2i": "Image to Image", "t2v": "Text to Video", "i2v": "Image to Video", "v2v": "Video to Video",
	"a": "a", "and": "and", "for": "for", "from": "from", "in": "in", "of": "of", "the": "the", "to": "to", "with": "with",
}

// abbreviation matches words such as 9b, 4k, 3d and fp8.
var abbreviation = regexp.MustCompile(`^([0-9.]+[bkd]|(fp|bf)[0-9]+)$`)

// DefaultTitle turns a file name such as "ltx2_text_to_video" into "LTX-2 Text to Video". A name that
// has spaces is taken to be a title already.
func DefaultTitle(name string) string {
	separator := "_"
	if !strings.Contains(name, "_") && name == strings.ToLower(name) {
		separator = "-"
	}
	words := strings.Fields(strings.ReplaceAll(name, separator, " "))
	if strings.Contains(name, " ") || len(words) == 0 {
		return name
	}
	for i, word := range words {
		switch {
		case spellings[word] != "":
			words[i] = spellings[word]
		case abbreviation.MatchString(word):
			words[i] = strings.ToUpper(word)
		default:
			words[i] = capitalise(word)
		}
	}
	if len(words) > 2 && words[1] != "to" && strings.Contains(strings.Join(words, " "), " to "+words[0]) {
		words = words[1:] // ComfyUI's own names begin with a category, as in "video_ltx2_i2v".
	}
	return capitalise(strings.Join(words, " "))
}

func capitalise(word string) string {
	letters := []rune(word)
	letters[0] = unicode.ToTitle(letters[0])
	return string(letters)
}

// fastModel matches the names given to models that need fewer steps.
var fastModel = regexp.MustCompile(`(?i)(^|[^a-z])(distilled|turbo|schnell)([^a-z]|$)`)

var takesText = regexp.MustCompile(`(?i)text|prompt|^Sketch(Image|Video|FirstStage)$`)

// Purpose returns the instructor's description of what a template is for, or else one such as "Video from an image".
// The template must be in ByName.
func (t *Set) Purpose(listings []classroom.Listing, name string, info *workflow.ObjectInfo) string {
	template := t.ByName[name+".json"]
	if own := classroom.FindListing(listings, name).Purpose; own != "" || template.Makes() == "" {
		return own
	}
	image := "an image"
	if template.Makes() == MakesVideo && template.needs.loads(MakesImage) && info != nil {
		if form, err := t.Form(name+".json", info); err == nil && form.takesOnlyReferences() {
			image = "a reference image"
		}
	}
	var sources []string
	for _, input := range [][2]string{{MakesVideo, "footage"}, {MakesImage, image}, {MakesAudio, "audio"}} {
		if template.needs.loads(input[0]) {
			sources = append(sources, input[1])
		}
	}
	if len(sources) == 0 && !slices.ContainsFunc(template.needs.classes, takesText.MatchString) {
		return ""
	} else if len(sources) == 0 {
		sources = []string{"text"}
	}
	purpose := capitalise(template.Makes()) + " from " + english.WordSeries(sources, "and")
	if fastModel.MatchString(name) {
		purpose += " (fast)"
	}
	return purpose
}

// takesOnlyReferences reports whether a workflow takes images, but none as its first or last frame.
func (f Form) takesOnlyReferences() bool {
	has := func(role FieldRole) bool {
		return slices.ContainsFunc(slices.Concat(f.Fields, f.Others), func(field Field) bool { return field.Role == role && !field.isOffer })
	}
	return has(RoleImage) && !has(RoleStartImage) && !has(RoleEndImage)
}
