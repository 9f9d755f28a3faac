package catalog

// sentinelUsage has the subcommands of SENTINEL, which works only on sentinel-port.
var sentinelUsage = []string{
	"SENTINEL GET-MASTER-ADDR-BY-NAME name",
	"SENTINEL MASTERS",
	"SENTINEL MASTER name",
	"SENTINEL SENTINELS name",
	"SENTINEL REPLICAS name",
	"SENTINEL SLAVES name",
	"SENTINEL CKQUORUM name",
	"SENTINEL MYID",
}
