package browser

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

// DragNode drags a node by its title with the mouse, as somebody who edits a workflow does, and waits until it has moved.
func (p *Page) DragNode(id string, dx, dy float64) {
	p.t.Helper()
	place := fmt.Sprintf(`(() => {
		const n = (window.app.rootGraph || window.app.graph).nodes.find(n => String(n.id) === %q), ds = window.app.canvas.ds;
		const r = document.querySelector('canvas#graph-canvas').getBoundingClientRect();
		return JSON.stringify([r.x + (n.pos[0] + n.size[0] / 2 + ds.offset[0]) * ds.scale, r.y + (n.pos[1] - 14 + ds.offset[1]) * ds.scale, n.pos[0], n.pos[1]]);
	})()`, id)
	at := func() (xy [4]float64) {
		if err := json.Unmarshal([]byte(look[string](p, "find node "+id, place)), &xy); err != nil {
			p.t.Fatalf("read the place of node %s: %v", id, err)
		}
		return xy
	}
	from := at()
	p.do("take node "+id, chromedp.MouseEvent(chromedp.MousePressed, from[0], from[1], chromedp.ButtonLeft, chromedp.ClickCount(1)))
	for step := 1.0; step <= 4; step++ {
		p.do("drag node "+id, chromedp.MouseEvent(chromedp.MouseMoved, from[0]+dx*step/4, from[1]+dy*step/4, chromedp.ButtonLeft))
	}
	p.do("drop node "+id, chromedp.MouseEvent(chromedp.MouseReleased, from[0]+dx, from[1]+dy, chromedp.ButtonLeft, chromedp.ClickCount(1)))
	p.until("node "+id+" to have moved", func() bool { now := at(); return now[2] != from[2] || now[3] != from[3] })
}

// workflowStore is the frontend's own store of open workflows.
const workflowStore = `window.app.extensionManager.workflow`

// RenameWorkflow renames the open workflow by the frontend's own store and so by its own requests.
func (p *Page) RenameWorkflow(name string) {
	p.t.Helper()
	evaluate[bool](p, "rename the workflow", fmt.Sprintf(
		`(async () => { const s = %s; await s.renameWorkflow(s.activeWorkflow, 'workflows/' + %q + '.json'); return true })()`, workflowStore, name))
	p.WaitQuiet()
}

// DeleteWorkflow closes the open workflow and deletes it, likewise.
func (p *Page) DeleteWorkflow() {
	p.t.Helper()
	evaluate[bool](p, "delete the workflow", fmt.Sprintf(`(async () => {
		const s = %s, w = s.activeWorkflow;
		await window.app.extensionManager.command.execute('Comfy.NewBlankWorkflow');
		await s.closeWorkflow(w);
		await s.deleteWorkflow(w);
		return true;
	})()`, workflowStore))
	p.WaitQuiet()
}

// Interrupt stops what runs, by the frontend's own command.
func (p *Page) Interrupt() {
	p.t.Helper()
	evaluate[bool](p, "interrupt", `(async () => { await window.app.extensionManager.command.execute('Comfy.Interrupt'); return true })()`)
}

// SetBatchCount sets the number beside the Run button: how many jobs one click queues.
func (p *Page) SetBatchCount(n int) {
	p.t.Helper()
	evaluate[bool](p, "set the batch count", fmt.Sprintf(
		`(() => { document.querySelector('#vue-app').__vue_app__.config.globalProperties.$pinia._s.get('queueSettingsStore').batchCount = %d; return true })()`, n))
}

// PasteImage hands a small picture to a Load Image node as pasting does, and waits until the node's widget names the upload.
func (p *Page) PasteImage(nodeID, name string) {
	p.t.Helper()
	evaluate[bool](p, "paste a picture", fmt.Sprintf(`(async () => {
		const canvas = Object.assign(document.createElement('canvas'), {width: 24, height: 16});
		canvas.getContext('2d').fillRect(0, 0, 12, 16);
		const blob = await new Promise(done => canvas.toBlob(done, 'image/png'));
		const node = (window.app.rootGraph || window.app.graph).nodes.find(n => String(n.id) === %q);
		node.pasteFiles([new File([blob], %q, {type: 'image/png'})]);
		return true;
	})()`, nodeID, name))
	p.until("the upload "+name+" in node "+nodeID, func() bool {
		return look[bool](p, "read the node", fmt.Sprintf(
			`((window.app.rootGraph || window.app.graph).nodes.find(n => String(n.id) === %q).widgets || []).some(w => String(w.value) === %q)`, nodeID, name))
	})
}

// RedNodes lists the ids of the nodes that the frontend marks as wrong.
func (p *Page) RedNodes() (ids []string) {
	p.t.Helper()
	text := look[string](p, "look for red nodes", `JSON.stringify((window.app.rootGraph || window.app.graph).nodes.filter(
		n => n.has_errors || (window.app.lastNodeErrors || {})[n.id] || String(window.app.lastExecutionError?.node_id) === String(n.id)).map(n => String(n.id)))`)
	if err := json.Unmarshal([]byte(text), &ids); err != nil {
		p.t.Fatalf("read the red nodes: %v", err)
	}
	return ids
}

// WaitRed waits until the frontend marks a node as wrong.
func (p *Page) WaitRed(id string) {
	p.t.Helper()
	p.until("node "+id+" to be red", func() bool { return slices.Contains(p.RedNodes(), id) })
}

// WaitFrame waits until the page has had n socket messages of a type.
func (p *Page) WaitFrame(kind string, n int) {
	p.t.Helper()
	p.until(fmt.Sprintf("%d messages %s", n, kind), func() bool { return p.Frames().Types[kind] >= n })
}

// Storage is what the frontend keeps in this browser's localStorage for the page's address, as JSON.
func (p *Page) Storage() string {
	p.t.Helper()
	return look[string](p, "read the storage", `JSON.stringify({...localStorage}, null, 1)`)
}

// FillStorage writes entries of Storage into this browser for the page's address. Nothing else of the frontend may run in
// the tab at that time: the sign-in page is a good place.
func (p *Page) FillStorage(entries string) {
	p.t.Helper()
	evaluate[bool](p, "fill the storage", fmt.Sprintf(`(() => { for (const [k, v] of Object.entries(%s)) localStorage[k] = v; return true })()`, entries))
}

// ClickOn clicks the last visible element of a selector, n times in a row, once the page has loaded
// and the element has stopped moving.
func (p *Page) ClickOn(selector string, n int) {
	p.t.Helper()
	p.click(selector, n, func() (x, y float64) {
		p.t.Helper()
		return p.settledPoint("something to click at "+selector, fmt.Sprintf(`(() => {
			window.located = [...document.querySelectorAll(%q)].findLast(e => e.getBoundingClientRect().width > 0);
			const r = window.located?.getBoundingClientRect();
			return r && document.readyState === 'complete' ? JSON.stringify([r.x + r.width / 2, r.y + r.height / 2]) : '';
		})()`, selector))
	})
}

// ClickBackdrop clicks the window's left edge, beside any dialog.
func (p *Page) ClickBackdrop() {
	p.t.Helper()
	p.do("click beside the dialog", chromedp.MouseClickXY(5, 400))
}

// Workflow is what the frontend says about its open tab.
type Workflow struct {
	Path      string `json:"path"`
	Temporary bool   `json:"temporary"`
	Modified  bool   `json:"modified"`
}

const workflowScript = `(() => {
	const w = window.app.extensionManager.workflow.activeWorkflow;
	return JSON.stringify(w ? {path: w.path, temporary: !!w.isTemporary, modified: !!w.isModified} : {});
})()`

// ActiveWorkflow says which workflow is in front.
func (p *Page) ActiveWorkflow() Workflow {
	p.t.Helper()
	var w Workflow
	if err := json.Unmarshal([]byte(look[string](p, "ask for the open workflow", workflowScript)), &w); err != nil {
		p.t.Fatalf("read the open workflow: %v", err)
	}
	return w
}

// OpenWorkflow opens a workflow of the user's by its path below workflows/, by clicking it in the Workflows side bar.
// A template opens as an unsaved copy with a number after its name.
func (p *Page) OpenWorkflow(path string) {
	p.t.Helper()
	p.showSidebar("workflows")
	name := filepath.Base(path)
	name = name[:len(name)-len(filepath.Ext(name))]
	find := fmt.Sprintf(`(() => {
		const labels = [...document.querySelectorAll('.workflows-sidebar-tab .node-label, .workflows-sidebar-tab .tree-node, .workflows-sidebar-tab [role=treeitem], .workflows-sidebar-tab span')];
		const hit = labels.filter(e => e.textContent.trim() === %[1]q || e.textContent.trim() === %[1]q + '.json').pop();
		if (!hit) return '';
		hit.scrollIntoView({block: 'center'});
		const r = hit.getBoundingClientRect();
		return JSON.stringify([r.x + Math.min(r.width / 2, 40), r.y + r.height / 2]);
	})()`, name)
	var at []float64
	p.until("the workflow "+path+" in the side bar", func() bool {
		text := look[string](p, "find the workflow in the side bar", find)
		return text != "" && json.Unmarshal([]byte(text), &at) == nil && len(at) == 2
	})
	before := p.ActiveWorkflow().Path
	p.do("click the workflow", chromedp.MouseClickXY(at[0], at[1]))
	copyPath := regexp.MustCompile(`^workflows/` + regexp.QuoteMeta(strings.TrimSuffix(path, ".json")) + ` \(\d+\)\.json$`)
	p.until("the workflow "+path+" to be in front", func() bool {
		w := p.ActiveWorkflow()
		return w.Path == "workflows/"+path || w.Temporary && copyPath.MatchString(w.Path) && (w.Path != before || !w.Modified)
	})
}

// ClickTab brings a workflow to the front that is open, by its tab at the top.
func (p *Page) ClickTab(name string) {
	p.t.Helper()
	var at []float64
	p.until("the tab "+name, func() bool {
		text := look[string](p, "find the tab", fmt.Sprintf(`(() => {
			const r = [...document.querySelectorAll('.workflow-tabs *')].filter(e => e.innerText?.trim() === %q).pop()?.getBoundingClientRect();
			return r ? JSON.stringify([r.x + r.width / 2, r.y + r.height / 2]) : '';
		})()`, name))
		return text != "" && json.Unmarshal([]byte(text), &at) == nil
	})
	p.do("click the tab", chromedp.MouseClickXY(at[0], at[1]))
}

// SaveWorkflow saves the open workflow under a name without ending, over the frontend's own store and so over its own requests.
func (p *Page) SaveWorkflow(name string) {
	p.t.Helper()
	evaluate[bool](p, "save the workflow", fmt.Sprintf(`(async () => {
		const store = window.app.extensionManager.workflow, w = store.activeWorkflow, path = 'workflows/' + %[1]q + '.json';
		if (w.isTemporary || w.path === path) {
			if (w.path !== path) await store.renameWorkflow(w, path);
			w.changeTracker && w.changeTracker.checkState && w.changeTracker.checkState();
			await w.save();
			return true;
		}
		const copy = store.saveAs(w, path);
		await copy.save();
		return true;
	})()`, name))
	p.WaitQuiet()
}

// Block makes the requests fail whose address has this pattern.
func (p *Page) Block(pattern string) {
	p.t.Helper()
	blocked := network.SetBlockedURLsParams{URLPatterns: []*network.BlockPattern{{URLPattern: pattern, Block: true}}}
	if _, err := chromedp.Call(p.ctx, network.SetBlockedURLs, blocked); err != nil {
		p.t.Fatalf("block %s: %v", pattern, err)
	}
}
