// go-redis, as sentinel_counter.py: sentinel_counter HOSTS KEY PASSWORD
package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	redis "gopkg.in/redis.v5"
)

func main() {
	var sentinels []string
	for _, host := range strings.Split(os.Args[1], ",") {
		sentinels = append(sentinels, host+":26379")
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels,
		Password: os.Args[3]})
	for {
		if value, err := client.Incr(os.Args[2]).Result(); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println(value)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
