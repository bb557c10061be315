package paidnodes

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// singlePurchase lists, for each ComfyUI release whose source was read, the modules whose nodes only poll and download
// after their one purchase, and the prefixes of the node types in them that don't. Other nodes send further requests:
// Recraft buys each image of a batch, and whatever calls router_op asks for its result. Even patch releases change this.
var singlePurchase = map[string]struct{ modules, except string }{
	"0.33.0": {modules: `anthropic beeble bfl bria bytedance_llm elevenlabs gemini grok hitpaw hunyuan3d ideogram kling krea ltxv
		luma magnific meshy openai openrouter pixverse quiver qwen reve runway sonilo sora sync_so tripo veo2 vidu wan wavespeed`},
	"0.50.0": {
		modules: `creatify elevenlabs fishaudio gemini grok hitpaw hunyuan_llm ideogram kling magnific meta mirelo pixverse quiver reve
			sonilo typesafe veo2 vidu`,
		except: "GeminiNanoBanana3Upscale GeminiTextTo GeminiVideoOmni IdeogramVectorImageToSVG Kling45",
	},
}

// BuysOnce reports whether, on this version of ComfyUI, these outputs are known to need only one purchase, which is
// the last request that isn't a poll or a download.
func BuysOnce(g *workflow.Graph, info *workflow.ObjectInfo, outputs []string, version string) bool {
	paid := Running(g, info, outputs)
	if len(paid) != 1 || mayRepeat(upstream(g, paid[0].ID)[1:], info) {
		return false
	}
	class, _ := info.Class(paid[0].ClassType)
	module, isBuiltIn := strings.CutPrefix(class.PythonModule, "comfy_api_nodes.nodes_")
	read := singlePurchase[version]
	excepted := slices.ContainsFunc(strings.Fields(read.except), func(prefix string) bool { return strings.HasPrefix(class.Name, prefix) })
	return isBuiltIn && !excepted && slices.Contains(strings.Fields(read.modules), module)
}

// buysEachImage matches the nodes that send one request for each image of their input. Their badges price one request.
var buysEachImage = regexp.MustCompile(
	`^(Recraft(ImageToImage|ImageInpainting|VectorizeImage|(Replace|Remove)Background|(Crisp|Creative)Upscale)Node|IdeogramVectorImageToSVGApi)$`)

// loopClass matches Start Loop and the loops of node packs. Their definitions don't say that they repeat anything.
var loopClass = regexp.MustCompile(`(?i)loop|for_?each`)

// mayRepeat reports whether ComfyUI may run a node with these sources several times: in a loop, or for each item of a list.
func mayRepeat(sources []*workflow.Node, info *workflow.ObjectInfo) bool {
	return slices.ContainsFunc((&workflow.Graph{Nodes: sources}).Classes(), func(name string) bool {
		var definition struct {
			IsList []bool `json:"output_is_list"`
		}
		class, known := info.Class(name)
		return loopClass.MatchString(name) || known && json.Unmarshal(class.Raw, &definition) == nil && slices.Contains(definition.IsList, true)
	})
}
