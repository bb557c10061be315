package saved

import "encoding/json"

// Layout tells to which field each stored value of a workflow's subgraph nodes belongs. It is not safe for
// concurrent use.
type Layout struct{ subgraphs map[string]*graph }

// ReadLayout reads the subgraphs of a workflow. A workflow that cannot be read has none.
func ReadLayout(raw []byte) *Layout {
	doc, err := parse(raw)
	if err != nil {
		return &Layout{}
	}
	return &Layout{doc.Subgraphs}
}

// ValueNames takes the JSON of one of the workflow's nodes, and returns the subgraph input for each position of its
// widgets_values, or "" where there is none. It returns nil unless the node is a subgraph node with fields.
func (l *Layout) ValueNames(rawNode []byte) []string {
	var n node
	if json.Unmarshal(rawNode, &n) != nil || l.subgraphs[n.Type] == nil {
		return nil
	}
	return n.ValueNames(l.subgraphs[n.Type])
}
