package cure

// Advice about renting GPUs, and about the leader's periodic tasks.
const (
	UpgradeForTargetWait Cure = "A target wait requires this version on every machine. Upgrade the others first."

	VerdaCredentials   Cure = "Connect Verda on the Connections page."
	CheckRenting       Cure = "The workshop will keep trying. Check your balance and quota in the Verda console, or add more GPU types in Budget and GPUs."
	CheckScaling       Cure = "The workshop will keep trying. Check the deployment's minimum replica count in the Verda console, and set it to 0 if nobody needs a GPU."
	DeleteAtVerda      Cure = "The workshop will keep trying. If this continues, delete the machine, its OS volume and its startup script in the Verda console. Keep the shared volume."
	StopItsJobs        Cure = "The machine will be deleted once its jobs have finished and their results are stored, or after two hours. To delete it sooner, cancel those jobs."
	TryOneMachine      Cure = "Rent one machine manually and watch its setup on the Machines page. Check that it can reach the workshop's address and the tailnet."
	SeeRentalLog       Cure = "The machine's last log lines are on the Machines page. If they show a GPU or driver fault, try another GPU type or image in Budget and GPUs."
	ReleaseAdopted     Cure = "Repair it, or select *Release* on the Machines page, which permanently deletes the machine and its OS volume."
	AdoptOrDelete      Cure = "If you don't need it, delete it and its OS volume in the Verda console, or adopt it on the Machines page so that the workshop can delete it for you."
	RentsItself        Cure = "Renting is on, so GPUs are rented automatically when needed. See Renting on the Plan page."
	UpgradeForMaxPrice Cure = "A highest hourly price requires this version on every server. Upgrade the others first, or choose GPU types instead."
	TopUp              Cure = "Top up your balance in the Verda console."
	AddTypes           Cure = "Add more GPU types in Budget and GPUs, or switch between spot and on-demand machines."
	ShortenDelay       Cure = "Set the deployment's scale-down delay to 300 seconds or less in the Verda console."
	BudgetCurrency     Cure = "Set the budget in %s, or choose *Set price* from the machine's menu and enter its price in %s. To see costs in another currency, set an exchange rate under Plan > Costs."
	PriceReplicas      Cure = "Set COMFYUME_GPU_PRICE in the containers' environment, for example to 2.50 EUR."
	UseDeployment      Cure = "Check the --wake address, and use Verda credentials from the project that contains the deployment %s."
	CheckWake          Cure = "The workshop will keep trying. Check --wake and COMFYUME_WAKE_TOKEN on the leader."
	SeeLeaderLog       Cure = "The workshop will keep trying. If this continues, check the leader's log."
)
