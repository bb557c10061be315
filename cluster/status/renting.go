package status

import (
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Renting is the part of a Plan that describes rented GPUs.
type Renting struct {
	operations.RentingSettings
	// Connected is false if the leader has no Verda credentials.
	Connected bool            `json:"connected"`
	Wanted    []WantedMachine `json:"wanted"`
	// Machines are those that the workshop rented or adopted, including the last day's deleted ones.
	Machines []RentedMachine `json:"machines"`
	Replicas int             `json:"replicas"` // of the container deployment
	Offers   []Offer         `json:"offers"`   // cheapest first
	Account  []AccountItem   `json:"account"`
	Balance  Sums            `json:"balance"` // prepaid; empty if unknown
	Checked  int64           `json:"checked"` // when the account was last read; 0 = never
	Problems []Problem       `json:"problems"`
	// TargetNote says why the target wait can't add machines at present.
	TargetNote string `json:"target_note,omitempty"`
	// Extra is set while waits are long, no target wait is set, and another machine would help.
	Extra *ExtraMachine `json:"extra,omitempty"`
	// Deployments names the container deployments that the workshop created, until they are removed.
	Deployments []string `json:"deployments,omitempty"`
	// ManagedDeployment names the first of them.
	ManagedDeployment string `json:"managed_deployment,omitempty"`
	// TopUp is what the balance lacks for the rest of the timetable.
	TopUp Sums `json:"top_up,omitempty"`
	// Shortfall says what the budget or balance won't cover if the machine in the request is rented.
	Shortfall string `json:"shortfall,omitempty"`
	// Suggested is the number of machines for a new class day. It is 0 if a target wait decides that.
	Suggested int64 `json:"suggested_machines,omitempty"`
}

// ExtraMachine is a machine that the instructor could rent to shorten the waits.
type ExtraMachine struct {
	Type        string     `json:"type"`
	Spot        bool       `json:"spot"`
	Price       jobs.Price `json:"price"`
	WaitWithout int64      `json:"wait_without_minutes"`
	WaitWith    int64      `json:"wait_with_minutes"`
	Setup       int64      `json:"setup_minutes"`
	KeepUntil   int64      `json:"keep_until"`
	// Shortfall says which class the budget won't cover if the machine stays busy, if any.
	Shortfall string `json:"shortfall,omitempty"`
}

// WantedMachine is a machine that the capacity controller wants.
type WantedMachine struct {
	Name   string            `json:"name"` // "" = it does not exist yet
	Reason operations.Reason `json:"reason"`
	Words  string            `json:"words"`
}

// RentedMachine is a machine that the workshop rented or adopted.
type RentedMachine struct {
	operations.Rented
	Node  string `json:"node"`  // its name in the workshop; "" if it is not a member
	Words string `json:"words"` // its stage and the reason
}

// Offer is a GPU instance type. Stock is limited to the shared volume's location, if there is one.
type Offer struct {
	Type      string     `json:"type"`
	GPU       string     `json:"gpu"`
	GPUs      int        `json:"gpus"`
	VRAMGB    int        `json:"vram_gb"`
	Price     jobs.Price `json:"price"`
	SpotPrice jobs.Price `json:"spot_price"`
	Stock     []string   `json:"stock"` // locations that have it on demand
	SpotStock []string   `json:"spot_stock"`
	RAMGB     int        `json:"ram_gb,omitempty"` // 0 if unknown
	// StockElsewhere and SpotStockElsewhere are the other locations that have it.
	StockElsewhere     []string `json:"stock_elsewhere,omitempty"`
	SpotStockElsewhere []string `json:"spot_stock_elsewhere,omitempty"`
	// Prices and SpotPrices hold the hourly price in each location, in the unit and currency of Price.
	Prices     map[string]int64 `json:"prices,omitempty"`
	SpotPrices map[string]int64 `json:"spot_prices,omitempty"`
}

// The kinds of AccountItem.
const (
	AccountInstance     = "instance"
	AccountVolume       = "volume"
	AccountSharedVolume = "shared-volume"
	AccountScript       = "script"
	AccountDeployment   = "deployment" // only the workshop's own are listed
)

// AccountItem is something that exists in the Verda account, whoever created it.
type AccountItem struct {
	Kind     string     `json:"kind"`
	ID       string     `json:"id"`
	Name     string     `json:"name"`
	Status   string     `json:"status"`
	Location string     `json:"location"`
	Price    jobs.Price `json:"price"`
	// Machine names the row of Renting.Machines that it belongs to. The workshop never deletes an
	// item without one.
	Machine string `json:"machine"`
	// Adoptable is set for an instance that has a GPU, and isn't rented or one of the workshop's servers.
	Adoptable bool `json:"adoptable,omitempty"`
	// Server names the workshop's server that runs on the instance, if any.
	Server string `json:"server,omitempty"`
}
