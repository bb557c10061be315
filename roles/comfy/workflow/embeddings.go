package workflow

import (
	"regexp"
	"strings"
)

// EmbeddingKeyword precedes the name of an embedding in a text prompt.
const EmbeddingKeyword = "embedding:"

// A name ends at white space, a weight, a comma or a special token.
var embeddingReference = regexp.MustCompile(EmbeddingKeyword + `[^\s():,<\[]+`)

// ReplaceEmbeddings replaces each embedding's name in a text prompt. replace receives the name as it
// is written, and the name of the safetensors file that it refers to.
func ReplaceEmbeddings(text string, replace func(name, file string) string) string {
	if !strings.Contains(text, EmbeddingKeyword) {
		return text
	}
	return embeddingReference.ReplaceAllStringFunc(text, func(reference string) string {
		name := strings.TrimPrefix(reference, EmbeddingKeyword)
		return EmbeddingKeyword + replace(name, strings.TrimSuffix(name, ".safetensors")+".safetensors")
	})
}

// Embeddings lists the safetensors files that the graph's text prompts may refer to, each once.
func (g *Graph) Embeddings() []string {
	var out []string
	seen := map[string]bool{}
	// The function changes nothing and never fails.
	_ = g.Strings(func(_ *Node, _, text string) (string, error) {
		return ReplaceEmbeddings(text, func(name, file string) string {
			if !seen[file] && len(out) < maxModels {
				seen[file] = true
				out = append(out, file)
			}
			return name
		}), nil
	})
	return out
}
