<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Illuminate\Bus\BatchRepository;
use Illuminate\Bus\DatabaseBatchRepository;

/**
 * The number of jobs for which a batch still waits. Laravel calls then() and finally() only when it reaches 0.
 *
 * @internal
 */
final class BatchCount
{
    /** Makes a job pending again that was counted as done, so that its next run calls the callbacks again. */
    public static function undo(BatchRepository $batches, string $batchId): void
    {
        $batches->transaction(function () use ($batches, $batchId): void {
            $batches->incrementTotalJobs($batchId, 1); // no other method raises the pending jobs
            if ($batches instanceof DatabaseBatchRepository) {
                $table = (fn (): object => $this->connection->table($this->table))->call($batches);
                $table->where('id', $batchId)->decrement('total_jobs');
            }
        });
    }
}
