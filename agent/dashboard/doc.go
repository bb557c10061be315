// Package dashboard is what the instructor sees and what its buttons do: the tables, and
// beside them what each node says of itself. It promises that what is wrong stands there with
// what to do about it, the worst first, and that a machine which only runs jobs shows the
// workshop and steers nothing. How it looks is in ui.
//
//	view.go       of a core node, put together       gpuonly.go  of a GPU-only node
//	head.go       who leads, what the class does     nodes.go      the list of machines
//	rows.go       the lists of jobs and people       troubles.go   what went wrong for a person
//	ledger.go     what people's jobs and files take  packs.go      custom nodes whose scripts pages get
//	classroom.go  handouts, messages, hands
//	do.go         what buttons do                    workers.go    GPUs, and what buttons do with one
//	dailies.go    what is rendered by night          operations.go the admin API's operations
package dashboard
