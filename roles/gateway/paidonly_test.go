package gateway_test

import "testing"

func TestOnlyAJobWithAPaidNodeIsForPaidWorkers(t *testing.T) {
	w := openPaid(t)
	localGraph := `{"1":{"class_type":"Local","inputs":{"prompt":"a lighthouse","seed":1}},` + saveNode + `}`
	for id, graph := range map[string]string{"paid": paidGraph, "local": localGraph} {
		w.post(ann, "/prompt", promptBody(id, graph, annsKey)).want(t, 200)
		if got := w.job(ann, id).PaidOnly; got != (id == "paid") {
			t.Errorf("the %s job has PaidOnly %v", id, got)
		}
	}
}
