-- Fences for Coordinator's locks, version 2. Changes nothing where this version or a later one is installed.
DO $install$
DECLARE
    is_new boolean;
BEGIN
    -- Serialize concurrent installers.
    PERFORM pg_advisory_xact_lock(4858915740133221);
    -- Query the catalog tables, because to_regclass can use a cache that is older than the lock.
    is_new := NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'coordinator' AND tablename = 'fence');
    -- Version 1 has no comment. Keep it if the caller is not allowed to replace it.
    IF NOT is_new AND (current_setting('transaction_read_only')::boolean OR NOT EXISTS (
        SELECT FROM pg_proc JOIN pg_namespace ON pg_namespace.oid = pronamespace
        WHERE nspname = 'coordinator' AND proname = 'assert_fence' AND obj_description(pg_proc.oid, 'pg_proc') IS NULL
            AND pg_has_role(proowner, 'USAGE') AND has_schema_privilege(pg_namespace.oid, 'CREATE')))
    THEN
        RETURN;
    END IF;
    IF is_new AND to_regnamespace('coordinator') IS NULL THEN
        CREATE SCHEMA coordinator;
    END IF;
    IF is_new THEN
        BEGIN
            CREATE TABLE coordinator.fence (
                resource text COLLATE "C" PRIMARY KEY,
                floor bigint NOT NULL
            ) WITH (fillfactor = 50);
        EXCEPTION WHEN duplicate_table THEN
            -- Above READ COMMITTED, the snapshot is older than the lock, and hides the previous installer's work.
            RETURN;
        END;
    END IF;

    CREATE OR REPLACE FUNCTION coordinator.assert_fence(resource text, token bigint, floor bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS $body$
    #variable_conflict use_column
    DECLARE
        highest bigint;
    BEGIN
        IF resource IS NULL OR token IS NULL OR floor IS NULL OR floor < 1 OR floor > token THEN
            RAISE EXCEPTION USING ERRCODE = 'invalid_parameter_value', MESSAGE =
                format('A fence requires a resource, a token, and a floor from 1 to the token, but received %L, %L, %L.', resource, token, floor);
        END IF;
        -- Always an update: a transaction whose snapshot is older than the last holder's writes fails here (SQLSTATE 40001).
        INSERT INTO coordinator.fence AS known (resource, floor) VALUES (assert_fence.resource, assert_fence.floor)
        ON CONFLICT (resource) DO UPDATE SET floor = greatest(known.floor, excluded.floor)
        RETURNING known.floor INTO highest;
        IF token < highest THEN
            RAISE EXCEPTION USING ERRCODE = 'LF001', MESSAGE =
                format('Token %s of "%s" is rejected: only tokens from %s on are allowed to write.', token, resource, highest);
        END IF;
        -- The next holder waits for this transaction to end. Detect an unreachable client within a minute, and end a
        -- stalled transaction after ten minutes unless its session already has a limit.
        PERFORM set_config('tcp_keepalives_idle', '10', true), set_config('tcp_keepalives_interval', '5', true);
        IF current_setting('idle_in_transaction_session_timeout') = '0' THEN
            PERFORM set_config('idle_in_transaction_session_timeout', '10min', true);
        END IF;
    END
    $body$;
    COMMENT ON FUNCTION coordinator.assert_fence(text, bigint, bigint) IS 'Fences for Coordinator''s locks, version 2.';

    -- A caller of the function can lock out other writers. Roles other than the owner therefore need a GRANT, which an
    -- upgrade preserves.
    IF is_new THEN
        REVOKE ALL ON FUNCTION coordinator.assert_fence(text, bigint, bigint) FROM PUBLIC;
    END IF;
END
$install$;
