package saved_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// nested returns a workflow that uses a node with a 1 MB value n times n times.
func nested(n int) []byte {
	uses := func(subgraph string) string {
		var nodes []string
		for i := range n {
			nodes = append(nodes, fmt.Sprintf(`{"id":%d,"type":%q}`, i+1, subgraph))
		}
		return strings.Join(nodes, ",")
	}
	return fmt.Appendf(nil, `{"nodes":[%s],"links":[],"definitions":{"subgraphs":[{"id":"a","nodes":[%s],"links":[]},
		{"id":"b","nodes":[{"id":1,"type":"Text","properties":{"Node name for S&R":"Text"},"widgets_values":[%q]}],"links":[]}]}}`, uses("a"), uses("b"), strings.Repeat("x", 1<<20))
}

func TestSubgraphsCannotMultiplyALargeValue(t *testing.T) {
	for n, fits := range map[int]bool{2: true, 20: false} {
		_, outlineErr := saved.Outline(nested(n))
		_, promptErr := saved.Prompt(nested(n), workflow.NewObjectInfo())
		if (outlineErr == nil) != fits || (promptErr == nil) != fits {
			t.Errorf("%d uses: outline %v, prompt %v", n*n, outlineErr, promptErr)
		}
	}
}
